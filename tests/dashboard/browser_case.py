"""The base class of the tests that use the dashboard in Chromium."""

from support.browser import start_chromium
from support.processes import troupe
from support.waiting import wait_until

from monitoring_case import MonitoringCase


class BrowserCase(MonitoringCase):
    def setUp(self) -> None:
        super().setUp()
        self.browser = start_chromium()
        self.addCleanup(self.browser.quit)
        self.browser.get(troupe("dashboard").stdout.strip())
        wait_until(lambda: "/open" not in self.browser.current_url)

    def text(self) -> str:
        return self.browser.execute_script("return document.body?.innerText ?? ''")

    def go(self, view: str) -> None:
        self.browser.execute_script("location.hash = arguments[0]", view)

    def shows(self, expected: str) -> None:
        wait_until(lambda: expected in self.text(), self.text)

    def click(self, selector: str) -> None:
        """Finds and clicks the element in one script, because the page may change between two calls."""
        wait_until(lambda: self.browser.execute_script("const it = document.querySelector(arguments[0]); it?.click(); return !!it", selector))
