import logging

import hydra
import record
from omegaconf import OmegaConf

log = logging.getLogger(__name__)


@hydra.main(version_base=None, config_path=".", config_name="hydra_config")
def main(config):
    record.write(parameters=OmegaConf.to_container(config))
    for epoch in range(1, 4):
        loss = config.optimizer.lr + config.get("decay", 0) + 1 / epoch
        record.write(value=loss)
        log.info(f"epoch={epoch} loss={loss}")
    return loss


main()
