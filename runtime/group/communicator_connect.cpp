// The first operation of a communicator: the ranks exchange addresses, connect, and check that they belong to
// the same generation. A rank that cannot take part sends the reason, so that the others do not wait for it.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>

#include "core/base/clock.h"
#include "core/codec/archive.h"
#include "core/os/signals.h"
#include "runtime/device/devices.h"
#include "runtime/group/communicator.h"
#include "runtime/group/host_path.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

// The data that the ranks exchange before they connect.
struct Greeting {
  std::string mesh, path;  // The addresses of the mesh and the data path.
  std::string place;       // The GPU, which no other rank may share.
  std::string fault;       // Why the rank cannot connect, or empty.
  std::string completion;  // the address of a GPU rank's CompletionCheck
};

std::string write(const Greeting& greeting) {
  Writer to;
  encode(to, std::pair(greeting.mesh, std::pair(greeting.path, greeting.place)));
  if (!greeting.fault.empty() || !greeting.completion.empty()) encode(to, greeting.fault);
  if (!greeting.completion.empty()) encode(to, greeting.completion);
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

Greeting read(const std::string& bytes) {
  std::pair<std::string, std::pair<std::string, std::string>> rest;
  Greeting greeting;
  Reader from(std::as_bytes(std::span(bytes.data(), bytes.size())));
  decode(from, rest);
  if (from.remaining() != 0) decode(from, greeting.fault);
  if (from.remaining() != 0) decode(from, greeting.completion);
  greeting.mesh = std::move(rest.first);
  greeting.path = std::move(rest.second.first);
  greeting.place = std::move(rest.second.second);
  return greeting;
}

// The identities of the GPUs that a rank may use, separated by commas.
Result<std::string> usable_gpus(const CommunicatorOptions& options) {
  auto devices = Devices::get();
  if (!devices) return devices.error();
  if (auto visible = (*devices)->memory().check(options.device); !visible)
    return Error(ErrorKind::infeasible, visible.error().message);
  DeviceDriver& driver = (*devices)->driver();
  if (!options.picks_gpu) return driver.identity(options.device.index);
  std::string all;
  for (int index = 0; index < driver.count(); ++index) {
    auto identity = driver.identity(index);
    if (!identity) return identity;
    all += (index == 0 ? "" : ",") + *identity;
  }
  return all;
}

// Replaces a list of GPUs with the first GPU that no other rank has, or else with the first GPU. Returns its
// position in the list.
int choose_place(std::vector<Greeting>& greetings, Greeting& chooser) {
  std::istringstream list(chooser.place);
  std::string first = chooser.place.substr(0, chooser.place.find(','));
  int position = 0;
  for (std::string place; std::getline(list, place, ','); ++position) {
    auto has_it = [&](const Greeting& other) { return &other != &chooser && other.place == place; };
    if (std::any_of(greetings.begin(), greetings.end(), has_it)) continue;
    chooser.place = place;
    return position;
  }
  chooser.place = first;
  return 0;
}

// Returns why these ranks cannot form a group.
std::optional<Error> why_not(const std::vector<Greeting>& greetings, int size) {
  if (greetings.size() != static_cast<std::size_t>(size))
    return Error(ErrorKind::internal,
                 fmt::format("the address exchange returned the addresses of {} ranks, expected {}",
                             greetings.size(), size));
  std::map<std::string, int> places;
  int rank = 0;
  for (const Greeting& one : greetings) {
    if (!one.fault.empty())
      return Error(ErrorKind::unavailable, "rank " + std::to_string(rank) + " cannot connect: " + one.fault);
    auto [at, alone] = places.emplace(one.place, rank++);
    if (!alone && !at->first.empty())
      return Error(ErrorKind::invalid_argument,
                   fmt::format("ranks {} and {} are both on {}; each rank of a GPU group needs its own GPU",
                               at->second, rank - 1, at->first));
  }
  return std::nullopt;
}

}  // namespace

Result<std::unique_ptr<DataPath>> Communicator::make_path() {
  if (options_.device.is_cpu()) return make_host_path(*mesh_, options_.rank, options_.size, options_.host);
  auto path = make_nccl_path(options_.rank, options_.size, options_.host);
  if (!path) return path.error();
  return std::unique_ptr<DataPath>(std::move(*path));
}

Communicator::Outcome Communicator::connect_all(Item& item) {
  if (path_ || item.sequence != 0)
    return {Error(ErrorKind::invalid_argument,
                  "connect() must be the first operation of a communicator and be called only once"),
            false};
  Greeting mine{.place = options_.place};
  std::optional<Error> fault;
  auto keep = [&](Result<std::string> address, std::string& to) {
    if (address)
      to = std::move(*address);
    else if (!fault)
      fault = address.error();
  };
  auto path = make_path();
  if (!path) fault = path.error();
  if (!fault && !options_.device.is_cpu() && mine.place.empty()) keep(usable_gpus(options_), mine.place);
  if (!fault) keep(mesh_->address(), mine.mesh);
  if (!fault && completion_) keep(completion_->mesh().address(), mine.completion);
  if (!fault) keep((*path)->address(), mine.path);
  if (fault) {
    mine.fault = fault->message;
    static_cast<void>(exchange_->all_gather(write(mine), steady_ns()));  // It does not wait for peers.
    return {fault, true};
  }
  auto theirs = exchange_->all_gather(write(mine), item.operation.deadline_ns);
  if (!theirs) return {theirs.error(), true};
  std::vector<Greeting> greetings;
  for (const std::string& bytes : *theirs) greetings.push_back(read(bytes));
  for (std::size_t rank = 0; rank < greetings.size(); ++rank) {
    if (greetings[rank].place.find(',') == std::string::npos) continue;
    int position = choose_place(greetings, greetings[rank]);
    if (options_.picks_gpu && std::cmp_equal(rank, options_.rank)) device_index_ = position;
  }
  if (auto wrong = why_not(greetings, options_.size)) return {wrong, true};
  std::vector<std::string> mesh_addresses, path_addresses, completion_addresses;
  for (Greeting& one : greetings) {
    mesh_addresses.push_back(std::move(one.mesh));
    completion_addresses.push_back(std::move(one.completion));
    path_addresses.push_back(std::move(one.path));
  }
  if (!mesh_->connect(mesh_addresses)) return mesh_failure(item);
  agreement_ = std::make_unique<Agreement>(*mesh_, options_.rank, options_.size);
  auto* gpu = dynamic_cast<StreamPath*>(path->get());
  if (gpu != nullptr) {
    if (auto selected = gpu->set_device(device()); !selected) return {selected.error(), true};
    watcher_ = thread_without_signals([this] { watch_launched(); });
  }
  {
    std::lock_guard lock(mutex_);
    path_ = std::move(*path);
    gpu_ = gpu;
    if (broken_) return {broken_, true};
  }
  // Verifies that all ranks have connected and belong to the same generation.
  CheckHeader header = header_of(item.operation, item.sequence, options_.rank);
  header.shape[0] = static_cast<std::int64_t>(options_.generation);
  if (!agreement_->exchange(header, {}, contributions_)) return mesh_failure(item);
  if (auto wrong = check(contributions_)) return {wrong, true};
  if (completion_) {
    OpenMesh& mesh = completion_->mesh();
    mesh.set_deadline(item.operation.deadline_ns);
    if (!mesh.connect(completion_addresses)) return {explain_lost_connection(mesh.failure()->error), true};
  }
  if (auto done = path_->connect(path_addresses); !done) return {done.error(), true};
  if (gpu_ != nullptr && !wait_for_nccl()) {
    gpu_->abort();
    return path_failure(item);
  }
  messages_ = std::make_unique<Messages>(*mesh_, options_.rank, options_.size, gpu_);
  std::lock_guard lock(mutex_);
  if (gpu_ == nullptr) small_ = agreement_->small();
  if (completion_) {
    completion_->mesh().set_deadline(INT64_MAX);
    completion_->mesh().hurry(0);
  }
  connected_ = true;
  return {};
}

}  // namespace troupe
