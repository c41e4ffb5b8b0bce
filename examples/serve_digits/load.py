"""A load generator: clients that send inference requests continuously and record the failures."""

import http.client
import json
import threading
from collections import Counter
from urllib.parse import urlsplit


class Load:
    """Sends requests for the duration of a `with` block: `with Load(address) as load: ...`"""

    def __init__(self, address: str, clients: int = 4) -> None:
        self.url = urlsplit(address)
        self.seen: Counter[str] = Counter()  # number of responses per model version
        self.failures: list[str] = []
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._send_requests) for _ in range(clients)]

    def __enter__(self) -> "Load":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def _send_requests(self) -> None:
        image = {"name": "pixels", "datatype": "FP32", "shape": [1, 64], "data": [0.5] * 64}
        body = json.dumps({"inputs": [image]})
        connection = http.client.HTTPConnection(self.url.hostname or "", self.url.port, timeout=30)
        while not self._stop.is_set():
            try:
                connection.request("POST", self.url.path + "/infer", body)
                response = connection.getresponse()
                text = response.read().decode()
                if response.status == http.HTTPStatus.OK:
                    self.seen[json.loads(text)["model_version"]] += 1
                else:
                    self.failures.append(f"{response.status} {text}")
            except (OSError, http.client.HTTPException) as error:
                self.failures.append(repr(error))
                connection.close()
        connection.close()
