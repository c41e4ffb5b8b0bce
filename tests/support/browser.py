"""Chromium, logged in to the dashboard."""

from watching import Watching, support, troupe

support.need("selenium")
from selenium import webdriver  # noqa: E402


def start_chromium() -> webdriver.Chrome:
    """Starts a browser that can reach only this machine's loopback address."""
    options = webdriver.ChromeOptions()
    options.binary_location = "/usr/bin/chromium"
    for word in ("headless", "no-sandbox", "disable-gpu", "disable-dev-shm-usage", "window-size=1200,700"):
        options.add_argument("--" + word)
    options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1")
    return webdriver.Chrome(options=options, service=webdriver.ChromeService("/usr/bin/chromedriver"))


class InBrowser(Watching):
    def setUp(self) -> None:
        super().setUp()
        self.browser = start_chromium()
        self.addCleanup(self.browser.quit)
        self.browser.get(troupe("dashboard").strip())
        self.soon(lambda: "/open" not in self.browser.current_url)

    def text(self) -> str:
        return self.browser.execute_script("return document.body?.innerText ?? ''")

    def go(self, view: str) -> None:
        self.browser.execute_script("location.hash = arguments[0]", view)

    def shows(self, words: str) -> None:
        self.assertTrue(support.eventually(lambda: words in self.text()), self.text())

    def click(self, selector: str) -> None:
        """In one step, as the page may change between two."""
        self.soon(lambda: self.browser.execute_script("const it = document.querySelector(arguments[0]); it?.click(); return !!it", selector))
