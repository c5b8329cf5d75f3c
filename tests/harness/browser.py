"""browser.py - one tab of a headless Chromium, driven over its DevTools pipe. It can look up no name."""
import base64
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from cluster import BUSY, PATIENCE, Failed, Unavailable, die_with_parent, expect, wait_for

FLAGS = ["--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--disable-extensions", "--disable-dev-shm-usage",
         "--hide-scrollbars", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser:
    def __init__(self, *flags, home=None):
        """`home` is a directory for the profile, which is deleted at the end."""
        program = shutil.which("chromium")
        if program is None:
            raise Unavailable("there is no chromium")
        self.dir = home or tempfile.mkdtemp(prefix="holdfast-browser-")
        self.pipe, theirs = socket.socketpair()
        self.pipe.settimeout(60 * BUSY * PATIENCE)
        self.unread, self.events, self.serial, self.tab = b"", [], 0, {}
        line = [program, *FLAGS, *flags, "--user-data-dir=" + self.dir] + ["--no-sandbox"] * (os.geteuid() == 0)
        with theirs:  # It reads at descriptor 3 and writes to 4.
            self.process = subprocess.Popen(["sh", "-c", 'exec "$@" 3<&0 4>&0 </dev/null >/dev/null 2>&1', "sh", *line, "about:blank"], stdin=theirs,
                                            env=dict(os.environ, HOME=self.dir, TMPDIR=self.dir), start_new_session=True, preexec_fn=die_with_parent)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.pipe.close()
        shutil.rmtree(self.dir, ignore_errors=True)

    def receive(self):
        # A page that polls sends events forever, so the timeout of the pipe is not enough.
        expect(time.monotonic() < self.deadline, "the browser has not finished its last command in time")
        while b"\0" not in self.unread:
            more = self.pipe.recv(1 << 20)
            expect(more, "the browser has ended")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        self.serial += 1
        self.deadline = time.monotonic() + self.pipe.gettimeout()
        self.pipe.sendall(json.dumps(dict(self.tab, id=self.serial, method=method, params=params)).encode() + b"\0")
        while (message := self.receive()).get("id") != self.serial:
            self.events.append(message)
        expect("result" in message, "%s: %s", method, message)
        return message["result"]

    def told(self, event):
        return [e["params"] for e in self.events if e.get("method") == event]

    def open(self, url):
        tabs = wait_for(lambda: [t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page"], 60, "a tab")
        self.tab = self.call("Target.attachToTarget", targetId=tabs[0]["targetId"], flatten=True)
        for domain in ("Page", "Runtime", "Network", "Log"):
            self.call(domain + ".enable")
        self.navigate(url)

    def navigate(self, url=None):
        """Loads a URL, or reloads the page. Returns after the old page is gone, because that ends any script that runs in it."""
        first = len(self.events)
        if url:
            self.call("Page.navigate", url=url)
        else:
            self.call("Page.reload")

        def has_arrived(event):
            return event.get("method") == "Page.frameNavigated" and (not url or event["params"]["frame"]["url"] == url.partition("#")[0])
        while not any(map(has_arrived, self.events[first:])):
            self.events.append(self.receive())

    def load_error(self, url):
        """Loads a URL in a new tab, where no earlier page can interfere. Returns the network error, if there is one."""
        main_tab, self.tab = self.tab, {}
        target = self.call("Target.createTarget", url="about:blank")
        self.tab = self.call("Target.attachToTarget", flatten=True, **target)
        self.wait("document.readyState == 'complete'")
        error = self.call("Page.navigate", url=url).get("errorText", "")
        self.tab = main_tab
        return error

    def value(self, script):
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        expect("exceptionDetails" not in answer, "%s: %s", script, answer)
        return answer["result"].get("value")

    def wait(self, script):
        """Until it is true; looked at seldom, for each look costs three processes a turn."""
        poll = "Promise.resolve(%s).then(result => result || new Promise(r => setTimeout(r, 250, false)))" % script
        try:
            wait_for(lambda: self.value(poll), 30, script)
        except Failed as e:
            raise Failed("%s\n%s\n%s" % (e, self.value("document.body.innerText"), self.complaints())) from None

    def wait_text(self, element, *parts):
        self.wait("%s.every(p => document.getElementById('%s')?.textContent.replaceAll('\\xa0', ' ').includes(p))" % (json.dumps(parts), element))

    def press(self, key):
        """Enter or Tab."""
        event = dict(key=key, windowsVirtualKeyCode=dict(Enter=13, Tab=9)[key], text="\r" * (key == "Enter"))
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, **event)

    def fill(self, element, text):
        self.wait("!!document.getElementById('%s')" % element)
        self.value("document.getElementById('%s').focus(), document.activeElement.select()" % element)
        self.call("Input.insertText", text=text)

    def complaints(self):
        return self.told("Runtime.exceptionThrown") + [e for e in self.told("Log.entryAdded") if e["entry"]["source"] == "security"]

    def become(self, width, scheme):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[dict(name="prefers-color-scheme", value=scheme)])

    def screenshot(self, name):
        """Of the whole page, if HOLDFAST_SCREENSHOTS names a folder."""
        if folder := os.environ.get("HOLDFAST_SCREENSHOTS"):
            whole = dict(self.call("Page.getLayoutMetrics")["cssContentSize"], scale=1)
            with open(os.path.join(folder, name + ".png"), "wb") as f:
                f.write(base64.b64decode(self.call("Page.captureScreenshot", captureBeyondViewport=True, clip=whole)["data"]))
