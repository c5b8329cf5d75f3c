"""Uses the pages of the web UI in a browser, as a person does."""
import json
import urllib.parse

from browser import Browser
from cluster import expect

# Functions for scripts. The panels are redrawn one at a time, and until then their links belong to the previous URL.
FIELDS = "(hash => hash.split(/[?&]/).map(unescape).filter(f => !['', 'db=0', 'prefix='].includes(f)).sort().join())"
IS_REDRAWN = f"(panel => !panel || {FIELDS}(panel.dataset.route) === {FIELDS}(location.hash))"


def log_in(b: Browser, user: str, password: str) -> None:
    b.fill("user", user)
    b.press("Tab")
    b.call("Input.insertText", text=password)
    b.press("Enter")


def settled(script: str) -> str:
    """A script that runs another and returns its result. If the URL has changed, it first lets the page handle that."""
    return """(async () => {
      const before = location.hash, result = %s;
      if (location.hash !== before) await new Promise(done => addEventListener('hashchange', done, { once: true }));
      return result;
    })()""" % script


def go(b: Browser, tab: str, **fields: object) -> None:
    fragment = "#%s?%s" % (tab, urllib.parse.urlencode(fields, quote_via=urllib.parse.quote))
    b.value(settled("location.hash = %s" % json.dumps(fragment)))


def find(selector: str, text: str) -> str:
    """A script for the first element that contains the text, is up to date, and accepts a click."""
    is_usable = (f"{IS_REDRAWN}(e.closest('[data-route]')) && !e.closest('.outdated') && "
                 "getComputedStyle(e).pointerEvents !== 'none'")
    return "[...document.querySelectorAll(%s)].find(e => e.textContent.includes(%s) && %s)" % (
        json.dumps(selector), json.dumps(text), is_usable)


def click(b: Browser, text: str, selector: str = "main :is(a, button)") -> None:
    """Finds and clicks in one script, because a refresh may replace the element between two scripts."""
    b.wait(settled("(e => (e?.click(), !!e))(%s)" % find(selector, text)))


def confirm(b: Browser, question: str, button: str, **answers: str) -> None:
    b.wait("document.getElementById('question').open")
    b.wait_text("question", question)
    for name, text in answers.items():
        b.value("document.querySelector('#question [name=%s]').value = %s" % (name, json.dumps(text)))
    click(b, button, "#question button")


def shown_text(b: Browser) -> str:
    return str(b.value("document.body.innerText"))


def look_with_devices(b: Browser, name: str) -> None:
    """Checks that nothing is wider than the screen."""
    for device, width, scheme in [("phone", 360, "dark"), ("desktop", 1280, "light")]:
        b.become(width, scheme)
        b.wait("[...document.querySelectorAll('html, section > div, pre')]"
               ".every(e => e.scrollWidth <= Math.min(%d, e.clientWidth))" % width)
        b.screenshot("%s-%s" % (name, device))


def expect_no_harm(b: Browser) -> None:
    expect(b.value("document.querySelectorAll(':is(main, dialog, #outcome) img').length") == 0, "a name became markup")
    expect(not b.complaints(), "the browser complains: %s", b.complaints())
