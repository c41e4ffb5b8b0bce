"""Federated averaging in Flower's simulation gives the weights of a serial run."""

import numpy
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from flwr.simulation import run_simulation

CLIENTS, ROUNDS = 6, 3
client, server, results = ClientApp(), ServerApp(), []


def step(weights, partition):
    features = numpy.random.default_rng(partition).normal(size=(32, 4))
    return weights - 0.1 * features.T @ (features @ (weights - numpy.arange(4))) / 32


@client.train()
def train(message, context):
    weights = step(message.content["arrays"].to_numpy_ndarrays()[0], context.node_config["partition-id"])
    return Message(
        RecordDict({"arrays": ArrayRecord([weights]), "metrics": MetricRecord({"num-examples": 32})}),
        reply_to=message,
    )


@server.main()
def main(grid, context):
    strategy = FedAvg(fraction_evaluate=0, min_train_nodes=CLIENTS, min_available_nodes=CLIENTS)
    results.extend(
        strategy.start(grid, ArrayRecord([numpy.zeros(4)]), num_rounds=ROUNDS).arrays.to_numpy_ndarrays()
    )


run_simulation(server, client, CLIENTS, backend_config={"client_resources": {"num_cpus": 2, "num_gpus": 0}})
expected = numpy.zeros(4)
for _ in range(ROUNDS):
    expected = numpy.mean([step(expected, partition) for partition in range(CLIENTS)], axis=0)
numpy.testing.assert_allclose(results, [expected])
print("equal")
