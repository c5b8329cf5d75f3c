#!/usr/bin/python3
"""Runs the cluster tests. `run.py --help` describes the arguments."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))
import runner  # noqa: E402

if __name__ == "__main__":
    sys.exit(runner.main())
