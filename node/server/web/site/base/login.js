// login.js - the login form. It exists only after the node has confirmed that it accepts credentials from this page.
import { isFramed, setLogin } from "./account.js";
import { post } from "./api.js";
import { code, html, note } from "./draw.js";
import { ReplyError, encode } from "./resp.js";
import { utf8 } from "./text.js";

const paragraph = (...text) => html("p", {}, text);

/** The title and the explanation for each error code of node/server/web/access.c. */
const REFUSALS = {
  DISABLED: () => ["The login is turned off", paragraph("To see names, findings, jobs, keys, locks and sessions, run ", code("holdfast config set web_login yes"), ".")],
  NEEDTLS: () => ["The login needs HTTPS",
    paragraph("Your password would cross the network unencrypted. Run ", code("holdfast config set metrics_tls yes"), ", or open the web UI through an SSH tunnel."),
    note("On a network that you trust, ", code("holdfast config set web_login_without_tls yes"), " allows logins over plain HTTP.")],
  NEEDCERT: () => ["The login needs a client certificate",
    paragraph("This cluster has ", code("tls_client_certs"), ". Import a client certificate into your browser, restart the browser, and open the web UI over HTTPS.")],
  NEEDPASSWORD: () => ["The login is closed for jobs and keys",
    paragraph("This cluster has no password, so a login would protect nothing. Set ", code("requirepass_file"), " in the nodes' settings, and then log in here."),
    paragraph("To let everyone log in here, run ", code("holdfast config set web_login_without_password yes"), ".")],
  NEEDADDRESS: () => ["The login is closed",
    paragraph("Without a password, it opens only over HTTPS, or with an IP address instead of a host name in the URL.")],
};

/** @param {{code: string, message?: string}} error @returns {any[]} */
function refusal(error) {
  const [title, ...text] = REFUSALS[error.code]?.() ?? ["The login is not available", paragraph(error.message)];
  return [html("h2", {}, title), text];
}

const FORM_HASH = "#queues";
let hashBeforeForm = null;

/** @returns {HTMLElement} Logs in at once where no password is needed, and otherwise leads to the form. */
export const loginLink = () => html("a", { href: FORM_HASH, class: "log-in" }, "Log in");

/** @returns {Promise<boolean>} */
async function logInWithoutPassword() {
  const [{ passwordless, local }] = await post("access"), isLimited = !passwordless || Boolean(passwordless.code);
  if (isFramed || (isLimited && !local)) return false;
  const [token] = await post("login", encode(["default", ""]));
  setLogin({ user: "default", token, isLimited });
  return true;
}

addEventListener("click", async (event) => {
  if (!event.target.closest?.("a.log-in")) return;
  event.preventDefault();
  if (await logInWithoutPassword().catch(() => false)) return;
  hashBeforeForm = location.hash || "#cluster";
  location.hash = FORM_HASH;
});

/** @returns {any[]} */
const framed = () => [html("h2", {}, "The login is not available in a frame"),
  paragraph(html("a", { href: location.href, target: "_blank", rel: "noopener" }, "Open this page in a new tab"), " to log in.")];

/** @param {boolean} needsPassword @returns {HTMLElement} */
function form(needsPassword) {
  const user = html("input", { id: "user", value: "default", autocomplete: "username", autocapitalize: "none", spellcheck: "false", required: "" });
  const password = html("input", { id: "password", type: "password", autocomplete: "current-password", ...(needsPassword && { required: "" }) });
  const button = html("button", { class: "primary" }, "Log in"), problem = html("p", { class: "trouble bad", role: "alert" });
  const element = html("form", { method: "post" }, html("label", {}, "User", user), html("label", {}, "Password", password), button, problem);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    button.disabled = true;
    problem.textContent = "";
    try {
      const name = user.value, [token] = await post("login", encode([utf8(name), utf8(password.value)]));
      if (hashBeforeForm && location.hash === FORM_HASH) location.hash = hashBeforeForm;
      hashBeforeForm = null;
      setLogin({ user: name, token });
    } catch (error) {
      problem.textContent = error.code === "WRONGPASS" ? "The user name or password is wrong, or the user is disabled."
        : error.message;
      password.select();
    }
    button.disabled = false;
  });
  return element;
}

/**
 * Asks the node. `state` changes when the card must be drawn again. The page checks its own URL as well, because a
 * proxy can hide from the node how the browser is connected.
 * @returns {Promise<{state: string, draw: () => any[]}>}
 */
export async function loginCard() {
  if (isFramed) return { state: `framed ${location.hash}`, draw: framed };
  const [access] = await post("access").catch((error) => (error instanceof ReplyError ? [error] : Promise.reject(error)));
  const error = access.code ? access : !isSecureContext && !access.without_tls && { code: "NEEDTLS" };
  if (error) return { state: error.code, draw: () => refusal(error) };
  const { passwordless } = access;
  if (passwordless?.code) {
    const other = () => html("details", {}, html("summary", {}, "Log in as a user that has a password"), form(true));
    return { state: passwordless.code, draw: () => [refusal(passwordless), other()] };
  }
  const draw = () => [html("h2", {}, "Log in"),
    note("Log in as one of the cluster's users to manage jobs, and to see findings, names, keys, locks and sessions.", passwordless && " The user default needs no password."),
    !isSecureContext && html("p", { class: "trouble warn" }, "This connection is not encrypted."), form(!passwordless)];
  return { state: `form ${passwordless}`, draw };
}
