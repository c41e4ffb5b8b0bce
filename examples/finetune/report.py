"""Compares two results of score.py.

Usage: report.py BASE_JSON SERVED_JSON"""

import json
import sys
from pathlib import Path

base, served = (json.loads(Path(path).read_text()) for path in sys.argv[1:])
print(
    f"exact match on {len(base['answers'])} held-out records: base model {base['exact_match']:.0%}, served model {served['exact_match']:.0%}"
)
for before, after in list(zip(base["answers"], served["answers"], strict=True))[:5]:
    print(
        f"\n{before['question']}\n  expected {before['expected']!r}, base model {before['answer']!r}, served model {after['answer']!r}"
    )
