"""The directories of the arm64 build."""
import os

from cluster import TOP

ARM64 = os.path.abspath(os.environ.get("HOLDFAST_ARM64", os.path.join(TOP, "build-arm64")))
EMULATED = os.path.join(ARM64, "emulated")
