import record
import wandb


def main():
    wandb.init(project="example")
    score = wandb.config.x**3 + wandb.config.y
    record.write(parameters=dict(wandb.config), value=score)
    wandb.log({"score": score})


configuration = {
    "method": "random",
    "metric": {"goal": "minimize", "name": "score"},
    "parameters": {"x": {"max": 0.1, "min": 0.01}, "y": {"values": [1, 3, 7]}},
}
sweep_id = wandb.sweep(sweep=configuration, project="example")
wandb.agent(sweep_id, function=main, count=10)
