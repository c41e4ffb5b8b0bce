"""Measures the dashboard with 10,000 actors and a running sweep that has completed 5,000 trials:

tests/run --bin build/release/bin --cluster tests/dashboard/scale.py
"""

import os
import statistics
import time
import unittest
import urllib.parse
from pathlib import Path

from support.processes import troupe
from support.waiting import wait_until

from browser_case import BrowserCase
from monitoring_case import listed, metric

SECONDS = 20
TRIAL = """
[ "$TROUPE_TRIAL" -le 5000 ] || sleep 0.5
for step in 1 2 3 4 5 6 7 8 9 10; do echo "loss=$(((TROUPE_TRIAL * 7919 % 1000 + 100) / step))"; done
"""
OBSERVE = "shown = []; new PerformanceObserver((seen) => shown.push(...seen.getEntries().map((one) => [one.startTime, one.duration]))).observe({type: 'measure'})"


def cpu_seconds(pid: int) -> float:
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


class Scale(BrowserCase):
    def test_five_viewers(self) -> None:
        Path("trial").write_text(TRIAL)
        sweep = "troupe sweep run sh 'a=uniform(0,1)' 'b=int(1,64)' c=x,y --searcher random --metric loss --out s --trials 9999 --set 'command=[sh, trial]'"
        self.start_watched("crowd", "10000")
        self.start("sh", "-c", f"exec {sweep} >/dev/null")
        wait_until(
            lambda: metric(f'troupe_sweep_trials{{state="complete",sweep="{self.directory}/s"}}') >= 5000
        )
        trials = "trials?" + urllib.parse.urlencode({"sweep": self.directory / "s"})
        base_url, head, windows = (
            troupe("dashboard").stdout.split("/open")[0],
            listed("status")["head_pid"],
            {},
        )
        self.browser.get("about:blank")
        for view in ("nodes", "actors", "actors?q=model&sort=-memory", trials, trials + "&sort=-trial"):
            self.browser.switch_to.new_window("window")
            self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": OBSERVE})
            self.browser.get(f"{base_url}/#{view}")
            self.shows(" result")
            windows[view] = self.browser.current_window_handle
        before = cpu_seconds(head)
        time.sleep(SECONDS)
        print(f"the head uses {(cpu_seconds(head) - before) / SECONDS:.1%} of a core")
        for view, window in windows.items():
            self.browser.switch_to.window(window)
            first, *later = self.browser.execute_script("return shown")
            times = [length for _, length in later]
            print(
                f"first view {sum(first):4.0f} ms; {len(times)} updates, median {statistics.median(times):3.0f} ms, longest {max(times):3.0f} ms: {view[:30]}"
            )


if __name__ == "__main__":
    unittest.main()
