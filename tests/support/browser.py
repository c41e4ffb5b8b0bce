"""A headless Chromium. Importing this module installs Selenium."""

from support.packages import require_packages

require_packages("selenium")
from selenium import webdriver  # noqa: E402


def start_chromium() -> webdriver.Chrome:
    """Starts a browser that can reach only this machine's loopback address."""
    options = webdriver.ChromeOptions()
    options.binary_location = "/usr/bin/chromium"
    for word in ("headless", "no-sandbox", "disable-gpu", "disable-dev-shm-usage", "window-size=1200,700"):
        options.add_argument("--" + word)
    options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1")
    return webdriver.Chrome(options=options, service=webdriver.ChromeService("/usr/bin/chromedriver"))
