#include "actors/jobs/launcher_hints.h"

#include <algorithm>
#include <sstream>

namespace troupe::jobs {

std::string launcher_warning(std::string_view text, const JobRequest& request) {
  std::string code = " ";
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::size_t start = line.find_first_not_of(" \t");
    if (start != std::string::npos && line[start] != '#') code += line + " ";
  }
  // A launcher may follow a directory, a quote or another command.
  std::ranges::replace_if(
      code, [](char c) { return std::string_view("/'\";&|(\t").find(c) != std::string_view::npos; }, ' ');
  auto has = [&code](std::string_view words) { return code.find(words) != std::string::npos; };
  bool uses_torchrun =
      has(" torchrun ") || has(" torch.distributed.run ") || has(" torch.distributed.launch ");
  bool uses_accelerate = has(" accelerate launch ") || has(" accelerate-launch ");
  if (request.launch == "gpu" && (request.nodes > 1 || request.gpus >= 2) &&
      (uses_torchrun || uses_accelerate))
    return "warning: --launch gpu starts the launcher once per GPU, and each copy trains separately; run the "
           "script with python3, or use --launch node\n";
  if (request.launch != "node" || request.nodes == 1) return "";
  if (uses_accelerate && !has("machine_rank") && !has("machine-rank"))
    return "warning: `accelerate launch` does not read the node's rank from the environment, so each node "
           "trains separately; use `torchrun` instead, and without GPUs add --env ACCELERATE_USE_CPU=true\n";
  if (uses_torchrun && (has(" --standalone ") || has(" --nnodes=1 ") || has(" --nnodes 1 ")))
    return "warning: with --standalone or --nnodes=1, torchrun trains separately on each node; remove that "
           "option\n";
  return "";
}

}  // namespace troupe::jobs
