"""The base class of the tests that use the dashboard in Chromium."""

import os
import time
from pathlib import Path

from support.browser import start_chromium
from support.processes import troupe
from support.waiting import wait_until

from monitoring_case import MonitoringCase

SCREENSHOTS = os.environ.get("TROUPE_PICTURES", "") and Path(os.environ["TROUPE_PICTURES"]).resolve()


class BrowserActions:
    """These use the attribute `browser`."""

    def text(self) -> str:
        return self.browser.execute_script("return document.body?.innerText ?? ''")

    def go(self, view: str) -> None:
        self.browser.execute_script("location.hash = arguments[0]", view)

    def shows(self, expected: str) -> None:
        wait_until(lambda: expected in self.text(), self.text)

    def click(self, selector: str) -> None:
        """Finds and clicks the element in one script, because the page may change between two calls."""
        wait_until(
            lambda: self.browser.execute_script(
                "const it = document.querySelector(arguments[0]); it?.click(); return !!it", selector
            )
        )

    def view(self, name: str, expected: str) -> None:
        self.shows(expected)
        if SCREENSHOTS:
            self.browser.execute_script("document.activeElement.blur()")
            for scheme, suffix in (("dark", "-dark"), ("light", "")):
                self.browser.execute_cdp_cmd(
                    "Emulation.setEmulatedMedia",
                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]},
                )
                self.browser.execute_script("document.dispatchEvent(new Event('visibilitychange'))")
                self.browser.set_window_size(
                    1200, 200 + min(1200, self.browser.execute_script("return document.body.scrollHeight"))
                )
                time.sleep(0.5)
                self.browser.find_element("tag name", "body").screenshot(f"{SCREENSHOTS}/{name}{suffix}.png")

    def confirm(self, button: str) -> None:
        self.click(f'button[aria-label^="{button}"]')
        self.shows("Cancel")
        self.browser.find_element("css selector", "dialog .danger").click()
        self.shows(": done")


class BrowserCase(MonitoringCase, BrowserActions):
    def setUp(self) -> None:
        super().setUp()
        self.browser = start_chromium()
        self.addCleanup(self.browser.quit)
        self.browser.get(troupe("dashboard").stdout.strip())
        wait_until(lambda: "/open" not in self.browser.current_url)
