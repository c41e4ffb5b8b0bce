# Placed before a training script, this code keeps the sweep running: trials after the first wait while ./hold exists.
import os
import time

while int(os.environ["TROUPE_TRIAL"]) > 1 and os.path.exists("hold"):
    time.sleep(0.1)
