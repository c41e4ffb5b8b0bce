#include "actors/api/workers/worker_spawn.h"

#include <fmt/format.h>

#include <algorithm>
#include <mutex>

#include "actors/api/internal/built_in.h"
#include "actors/api/internal/reservation.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/process/process.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"

namespace troupe::detail {
namespace {

struct Gpus {
  std::vector<std::uint16_t> slots;
  std::string devices;  // CUDA_VISIBLE_DEVICES before any function has run.
};
std::mutex process_gpus_mutex;

Gpus& process_gpus() {
  static auto* const gpus = new Gpus;  // Threads may outlive main.
  return *gpus;
}

// Returns as many of this worker's GPUs as a stand-in with these resources needs.
Gpus gpus_to_lend(const Resources& resources) {
  std::lock_guard lock(process_gpus_mutex);
  auto count = static_cast<std::size_t>((resources.units("gpu") + Resources::kOne - 1) / Resources::kOne);
  std::vector<std::uint16_t> slots = process_gpus().slots;
  auto devices = text::split(process_gpus().devices, ',');
  slots.resize(std::min(count, slots.size()));
  devices.resize(std::min(count, devices.size()));
  return {std::move(slots), fmt::format("{}", fmt::join(devices, ","))};
}

}  // namespace

void record_process_gpus(std::vector<std::uint16_t> slots) {
  std::lock_guard lock(process_gpus_mutex);
  process_gpus() = {std::move(slots), environment_value(kDevicesVariable)};
}

std::vector<std::uint16_t> process_gpu_slots() {
  std::lock_guard lock(process_gpus_mutex);
  return process_gpus().slots;
}

ActorId spawn_worker(const Resources& resources, const std::string& node, const GangSeat& seat, ActorId owner,
                     int depth, ActorId parent, const std::vector<std::string>& variables) {
  SpawnRequest request;
  auto all_variables = variables_of_child(variables);
  if (!all_variables) throw_failure(all_variables.error());
  request.variables = std::move(*all_variables);
  Gpus lent = parent ? gpus_to_lend(resources) : Gpus();
  if (!lent.slots.empty()) replace_variable(request.variables, kDevicesVariable, lent.devices);
  if (std::string modules = preloaded_for_functions(); !modules.empty())
    replace_variable(request.variables, kPreloadVariable, modules);
  request.class_name = function_table().name;
  Writer args;
  encode(args, resources.all());
  encode(args, parent.value);
  encode(args, depth);
  encode(args, owner || Process::get().program());
  encode(args, std::pair(seat.gang.value, seat.bundle));
  encode(args, lent.slots);
  request.args.assign(args.bytes().begin(), args.bytes().end());
  if (depth == 0) {
    request.resources = resources;
    request.seat = seat;
  }
  if (depth > 0 && resources.units("cpu") > 0)
    request.threads = std::max(1, static_cast<int>(resources.amount("cpu")));
  request.node = node;
  request.on_failure = [](const ActorFailure&) {};  // The pool retries its functions.
  request.owner = owner;
  use_reservation(request);
  return Process::get().spawn(std::move(request));
}

}  // namespace troupe::detail
