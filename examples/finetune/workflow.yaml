# troupe workflow run examples/finetune/workflow.yaml
steps:
  prepare:
    command: python3 prepare.py /usr/share/dictd/foldoc.dict.dz out/data
    inputs: [/usr/share/dictd/foldoc.dict.dz]
    outputs: [out/data]

  sweep:
    command: |
      troupe sweep run sweep.yaml --out out/sweep
      troupe sweep best out/sweep --json > out/best.json
    inputs: [out/data]
    outputs: [out/sweep, out/best.json]
    resume: [out/sweep]
    cpus: 2

  train:
    command: python3 train_best.py finetune.yaml out/best.json
    inputs: [out/data, out/best.json]
    outputs: [out/run]
    resume: true
    cpus: 2

  improved:
    gate: {file: out/run/result.json, condition: val_loss < base_val_loss}

  score_base:
    command: python3 score.py out/data/test.jsonl out/base.json --pretrained HuggingFaceTB/SmolLM2-135M-Instruct
    inputs: [out/data/test.jsonl]
    outputs: [out/base.json]

  deploy:
    command: |
      troupe model push subjects out/run/model
      troupe serve deploy subjects --port 0 --json > out/deployment.json
      python3 score.py out/data/test.jsonl out/served.json --deployment out/deployment.json
    after: [improved]
    inputs: [out/run/model, out/data/test.jsonl]
    outputs: [out/deployment.json, out/served.json]

  report:
    command: python3 report.py out/base.json out/served.json > out/report.txt
    inputs: [out/base.json, out/served.json]
    outputs: [out/report.txt]
