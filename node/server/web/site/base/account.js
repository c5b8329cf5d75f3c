// account.js - the login of this tab. The token stays in sessionStorage, and the password is not kept. A new tab asks the
// browser's other tabs for their login, so that a link can be opened in it.

/** @typedef {{user: string, token: string, isLimited?: boolean}} Login A limited login serves only the Cluster tab. */

const NAME = `holdfast-login ${location.pathname}`; // A proxy may serve several nodes under one origin.

/** A page in a frame has no login, because the site around it could disguise it and trick the user (clickjacking). */
export const isFramed = top !== self;
/** Each change sends the event "login" to the window. @type {?Login} */
export let login = isFramed ? null : withStorage((storage) => JSON.parse(storage.getItem(NAME)));

/** @returns {boolean} True if there is a login that may run commands. */
export const mayBrowse = () => Boolean(login) && !login.isLimited;

/** A browser that blocks site data throws. The login then lasts until the page is reloaded. @param {(s: Storage) => any} use */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

/** @param {?Login} value */
export function setLogin(value) {
  login = value;
  withStorage((storage) => (value ? storage.setItem(NAME, JSON.stringify(value)) : storage.removeItem(NAME)));
  dispatchEvent(new Event("login"));
}

function shareBetweenTabs() {
  const channel = new BroadcastChannel(NAME);
  let isAsking = !login;
  channel.onmessage = ({ data }) => {
    if (data === "?") return login && channel.postMessage(login);
    if (isAsking && !login) setLogin(data);
    isAsking = false;
  };
  if (isAsking) channel.postMessage("?");
}

if (!isFramed) shareBetweenTabs();
