"""A dummy trial: sleeps briefly, then reports a loss that is lowest at lr=0.3."""

import sys
import time


def main() -> None:
    lr = float(sys.argv[1].split("=", 1)[1])
    time.sleep(0.2)
    print(f"loss={(lr - 0.3) ** 2}")


if __name__ == "__main__":
    main()
