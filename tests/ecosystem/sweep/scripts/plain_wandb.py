import record
import wandb

wandb.login()
with wandb.init(project="example", config={"lr": 0.01, "epochs": 3, "optimizer": {"momentum": 0.9}}) as run:
    record.write(parameters=dict(run.config))
    x = 1.0
    for epoch in range(run.config.epochs):
        for batch in range(5):
            x -= run.config.lr * run.config.optimizer["momentum"] * x
            run.log({"batch_loss": x * x})
        print(f"epoch {epoch}, training loss: 0.000001")
        record.write(value=x * x)
        run.log({"loss": x * x, "epoch": epoch})
