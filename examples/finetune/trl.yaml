# troupe workflow run examples/finetune/trl.yaml [--set method=qlora --set model=OWNER/NAME]
parameters:
  method: dpo    # or qlora
  model: HuggingFaceTB/SmolLM2-135M-Instruct
  options: --steps 40
  gpus: 0
  dictionary: /usr/share/dictd/foldoc.dict.dz

steps:
  prepare:
    command: python3 prepare.py "$dictionary" out/trl/data
    inputs: [$dictionary]
    outputs: [out/trl/data]

  train:
    command: |
      if [ "$method" = dpo ]; then data=pairs options="--sft-weight 1 $options"; else data=train; fi
      python3 "$method.py" "$model" "out/trl/data/$data.jsonl" "out/trl/$method" --gpus "$gpus" $options
    inputs: [out/trl/data]
    outputs: [out/trl/$method]
    resume: true
    gpus: $gpus

  evaluate:
    command: |
      troupe model push "subjects-$method" "out/trl/$method/model"
      troupe eval "subjects-$method" subject_choice.yaml --apply-chat-template --against "$model" --output "out/trl/$method-scores"
    inputs: [out/trl/$method/model, out/trl/data]
    outputs: [out/trl/$method-scores]
    gpus: $gpus

  no_regression:
    gate: {file: out/trl/$method-scores/result.json, condition: regressions == 0}

  deploy:
    command: |
      troupe serve deploy "subjects-$method" --port 0
      troupe eval "deployment:subjects-$method" subject_answer.yaml --apply-chat-template --output "out/trl/$method-served"
    after: [no_regression]
    outputs: [out/trl/$method-served]
