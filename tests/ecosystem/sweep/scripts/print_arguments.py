import json
import sys

import record

arguments = sys.argv[1:]
with open(arguments.pop(), encoding="utf-8") as file:
    record.write(parameters=json.load(file), arguments=arguments)
print("loss=1")
