"""Debian's chromium, in its form without windows, on the admin console, driven by selenium."""

import os
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.ui import WebDriverWait

SECONDS = 20
FLAGS = (
    "--headless",
    "--no-sandbox",
    "--single-process",  # a page then takes a quarter less time
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
)
DESKTOP = (1280, 860)
PHONE = (390, 844)
#: The visible elements for a selector and a text.  To ask selenium about each element takes many times as long.
SHOWN = """
    const [by, selector, text] = arguments;
    const path = by === "xpath" && document.evaluate(selector, document, null, XPathResult.ORDERED_NODE_SNAPSHOT_TYPE);
    const found = path ? Array.from({ length: path.snapshotLength }, (_, at) => path.snapshotItem(at))
        : [...document.querySelectorAll(selector)];
    return found.filter((each) => {
        const drawn = each.closest("select") ?? each;
        const box = drawn.getBoundingClientRect();
        const isShown = drawn.checkVisibility({ opacityProperty: true, visibilityProperty: true });
        return isShown && box.width && box.height && (text === null || each.innerText.trim() === text);
    });
"""


class Found(WebElement):
    """An element that is looked for again if the page has drawn it anew, as live tables do every second."""

    def __init__(self, browser: Browser, by: str, selector: str, text: str | None = None) -> None:
        self._browser = browser
        self._look = lambda: next(iter(browser.shown(by, selector, text)), None)
        super().__init__(browser.driver, browser.wait(self._look).id)

    def _use(self, action: Callable[[WebElement], Any]) -> Any:
        try:
            return action(WebElement(self.parent, self.id))
        except StaleElementReferenceException:
            return self._browser.wait(lambda: (element := self._look()) and [action(element)])[0]

    def click(self) -> None:
        self._use(WebElement.click)

    @property
    def text(self) -> str:
        return self._use(lambda element: element.text)


class Browser:
    """A browser on one console."""

    def __init__(self) -> None:
        options = webdriver.ChromeOptions()
        options.binary_location = "/usr/lib/chromium/chromium-headless-shell"
        for flag in FLAGS:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(options=options, service=webdriver.ChromeService("/usr/bin/chromedriver"))
        self._loads = count()

    def leave(self) -> list[str]:
        """Show an empty page, which cannot complain to the next test; returns the complaints of the last one."""
        complaints = self.complaints()
        self.driver.get("about:blank")
        self.complaints()
        return complaints

    def turn_to(self, web_port: int) -> None:
        """Use another console, with nothing that an earlier one on this port has stored."""
        self.home = f"http://127.0.0.1:{web_port}"
        self.driver.execute_cdp_cmd("Storage.clearDataForOrigin", {"origin": self.home, "storageTypes": "all"})
        self.look(DESKTOP, dark=False)

    def look(self, size: tuple[int, int], dark: bool) -> None:
        width, height = size
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": size == PHONE}
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [scheme]})

    def open(self, view: str = "") -> None:
        """Load the page anew: another fragment alone would not do that."""
        self.driver.get(f"{self.home}/?{next(self._loads)}{view and '#/'}{view}")

    def find(self, selector: str) -> WebElement:
        """The element once it is there and visible."""
        return Found(self, By.CSS_SELECTOR, selector)

    def button(self, label: str) -> WebElement:
        return Found(self, By.CSS_SELECTOR, "button", label)

    def shown(self, by: str, selector: str, text: str | None = None) -> list[WebElement]:
        return self.driver.execute_script(SHOWN, by, selector, text)

    def press(self, path: str) -> None:
        """Click what an XPath finds, however often the page draws it anew meanwhile."""
        Found(self, By.XPATH, path).click()

    def field(self, name: str) -> WebElement:
        return self.find(f"dialog [name={name}]")

    def wait(self, condition: Callable[[], Any]) -> Any:
        wait = WebDriverWait(self.driver, SECONDS, 0.05, (StaleElementReferenceException,))
        return wait.until(lambda driver: condition())

    def text(self, selector: str = "#view") -> str:
        return self.find(selector).text

    def wait_for(self, text: str, selector: str = "#view") -> None:
        self.wait(lambda: text in self.driver.find_element(By.CSS_SELECTOR, selector).text)

    def keys(self, *keys: str) -> None:
        self.driver.switch_to.active_element.send_keys(*keys)

    def picture(self, name: str) -> None:
        folder = os.environ.get("MINIREDIS_SCREENSHOTS")
        if folder:
            self.driver.save_screenshot(str(Path(folder) / f"console-{name}.png"))

    def complaints(self) -> list[str]:
        entries = self.driver.get_log("browser")  # type: ignore[no-untyped-call]
        return [entry["message"] for entry in entries if entry["level"] == "SEVERE"]
