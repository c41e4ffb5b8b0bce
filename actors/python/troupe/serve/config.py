"""The options of autoscaling and of the gateway."""

from __future__ import annotations

import dataclasses
from typing import Any

from .._runs import check_count, refuse


@dataclasses.dataclass
class AutoscalingConfig:
    """Scales the replicas of a deployment by their load.

    The defaults are Ray's. The gateway samples the load several times per second, whatever `metrics_interval_s` is."""

    min_replicas: int = 1
    initial_replicas: int | None = None
    max_replicas: int = 1
    target_ongoing_requests: float = 2
    metrics_interval_s: float = 10
    look_back_period_s: float = 30
    upscale_delay_s: float = 30
    downscale_delay_s: float = 600
    upscaling_factor: float | None = None
    downscaling_factor: float | None = None
    downscale_to_zero_delay_s: float | None = None
    policy: object = None

    def __post_init__(self) -> None:
        refuse(self, "upscaling_factor downscaling_factor downscale_to_zero_delay_s policy")
        check_count("min_replicas", self.min_replicas, 0)
        check_count("max_replicas", self.max_replicas, max(self.min_replicas, 1))
        if (
            self.initial_replicas is not None
            and not self.min_replicas <= self.initial_replicas <= self.max_replicas
        ):
            raise ValueError(
                f"initial_replicas must be from {self.min_replicas} to {self.max_replicas}, got {self.initial_replicas}"
            )
        if not self.target_ongoing_requests > 0:
            raise ValueError(f"target_ongoing_requests must be > 0, got {self.target_ongoing_requests!r}")
        for name in ("look_back_period_s", "upscale_delay_s", "downscale_delay_s"):
            if not 0 <= getattr(self, name) <= 3600:
                raise ValueError(f"{name} must be from 0 to 3600, got {getattr(self, name)!r}")

    def to_member(self) -> dict[str, Any]:
        """Returns the options of a member of a deployment."""
        times = {
            "window": self.look_back_period_s,
            "up": self.upscale_delay_s,
            "down": self.downscale_delay_s,
        }
        rules = {"min": self.min_replicas, "max": self.max_replicas, "target": self.target_ongoing_requests}
        return {
            "replicas": self.initial_replicas or self.min_replicas or 1,
            "autoscaling": rules | {key: round(1000 * time) for key, time in times.items()},
        }


@dataclasses.dataclass
class HTTPOptions:
    """The settings of the gateway.

    Without a host and a port, a running gateway is used, or one starts at 127.0.0.1:8000. Another host requires a `key_file`."""

    host: str | None = None
    port: int | None = None
    key_file: str | None = None
    request_timeout_s: float | None = None

    def to_arguments(self) -> list[str]:
        flags = {"--host": self.host, "--port": self.port, "--key-file": self.key_file}
        return [f"{flag}={value}" for flag, value in flags.items() if value is not None]
