model: HuggingFaceTB/SmolLM2-135M-Instruct
data: {files: [out/data/train.jsonl], validation_files: [out/data/validation.jsonl], format: chat, max_length: 128}
lora: {rank: 8}
optimizer: {lr: 1.0e-3, warmup_steps: 2, schedule: linear}
batch_size: 8
steps: 40
precision: f32    # Use bf16 on a GPU.
parallel: {ranks: 2, zero: 3}
checkpoint_every: 10
output: out/run
