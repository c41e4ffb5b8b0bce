#include "gangs.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "check.h"

namespace probe {

using namespace std::chrono_literals;
using troupe::Bundle;
using troupe::PlacementGroup;
using troupe::PlacementGroupOptions;

Seated::Seated(const std::string& file) {
  if (file.empty()) return;
  troupe::on_preempt([file](std::chrono::milliseconds left) { std::ofstream(file) << left.count(); });
}

std::string Seated::place() const {
  std::string text = troupe::context().node_name() + "/";
  for (auto gpu : troupe::context().gpus()) text += std::to_string(gpu);
  return text;
}

namespace {

// On two nodes of two GPUs.
void gangs() {
  std::set<std::string> places;
  {
    PlacementGroup gang(4, Bundle().gpus(1), PlacementGroupOptions().spread());
    check(gang.placed().get().size() == 4, "each bundle has a node");
    check(gang.waiting().get().empty(), "one that is placed does not wait");
    std::vector<troupe::Handle<Seated>> seated;
    seated.reserve(4);
    for (int i = 0; i < 4; ++i) seated.push_back(troupe::spawn<Seated>(gang.bundle(i), ""));
    for (auto& one : seated) places.insert(one.call<&Seated::place>().get());
    check(places.size() == 4, "each has a GPU of its own");

    PlacementGroup next(2, Bundle().gpus(1));
    auto early = troupe::spawn<Seated>(next.bundle(), "");
    check(!next.waiting().get().empty(), "it says why it waits");
    auto placed = next.placed();
    check(!placed.ready(), "there is no room for the next one");
    gang.remove();
    check(placed.get().size() == 2, "what one gives back is the next one's");
    early.call<&Seated::place>().get();
    check(failure_of([&] { seated[0].call<&Seated::place>().get(); }).kind == troupe::ErrorKind::actor_died,
          "its actors end with it");
  }
  // Each gang is requested while the actors of the previous gang are still terminating.
  for (int round = 0; round < 20; ++round) {
    PlacementGroup gang(2, Bundle().cpus(0.5));
    std::vector<troupe::Handle<Seated>> seated;
    for (int i : {0, 1}) seated.push_back(troupe::spawn<Seated>(gang.bundle(i), ""));
    for (auto& one : seated) one.call<&Seated::place>().get();
    for (auto& one : seated) (void)one.kill();
  }
  PlacementGroup large(5, Bundle().gpus(1));
  check(failure_of([&] { large.placed().get(); }).kind == troupe::ErrorKind::infeasible,
        "no cluster holds it");
  PlacementGroup apart(2, Bundle().gpus(2), PlacementGroupOptions().strict_spread());
  auto nodes = apart.placed().get();
  check(nodes[0] != nodes[1], "each on a node of its own");
}

// On one node of two GPUs.
void gangs_are_preempted() {
  const char* directory = std::getenv("PROBE_FOLDER");
  std::string file = std::string(directory == nullptr ? "." : directory) + "/warned";
  PlacementGroup patient(2, Bundle().gpus(1), PlacementGroupOptions().preemptible(20s));
  auto saves = troupe::spawn<Seated>(patient.bundle(0).max_restarts(-1), file);
  auto light = troupe::spawn<Seated>(patient.bundle(1).max_restarts(-1), "");
  check(saves.call<&Seated::incarnation>().get() == 1 && light.call<&Seated::incarnation>().get() == 1,
        "both run");
  {
    PlacementGroup urgent(1, Bundle().gpus(2), PlacementGroupOptions().priority(1));
    urgent.placed().get();
    check(std::filesystem::exists(file), "whoever had to go was told before");
    check(!patient.waiting().get().empty(), "it waits again");
  }
  check(saves.with(troupe::CallOptions().retries(9)).call<&Seated::incarnation>().get() == 2, "it came back");
  check(light.with(troupe::CallOptions().retries(9)).call<&Seated::incarnation>().get() == 2,
        "so did the other");
}

}  // namespace

std::map<std::string, std::function<void()>> gang_cases() {
  return {{"gangs", gangs}, {"gangs_make_room", gangs_are_preempted}};
}

}  // namespace probe
