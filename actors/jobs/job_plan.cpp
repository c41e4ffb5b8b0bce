#include "actors/jobs/job_plan.h"

#include <nlohmann/json.hpp>

#include "troupe/errors.h"

namespace troupe::jobs {
namespace {

using nlohmann::json;

// What the text does not have stays as it is.
template <class T>
void read(const json& from, const char* key, T& to) {
  if (auto found = from.find(key); found != from.end()) found->get_to(to);
}

}  // namespace

std::string JobPlan::to_text() const {
  json all = {{"name", name},       {"command", command},         {"folder", folder},
              {"tree", tree},       {"environment", environment}, {"cpus", cpus},
              {"gpus", gpus},       {"memory", memory},           {"node", node},
              {"retries", retries}, {"notice_ms", notice_ms},     {"nodes", nodes},
              {"queue", queue},     {"priority", priority},       {"estimate_ms", estimate_ms},
              {"gang", gang},       {"preemptible", preemptible}, {"labels", labels}};
  return all.dump(-1, ' ', false, json::error_handler_t::replace);
}

void JobPlan::from_text(const std::string& text) {
  json all = json::parse(text, nullptr, false);
  if (!all.is_object()) throw_failure(Error(ErrorKind::mismatch, "cannot parse the job specification"));
  read(all, "name", name);
  read(all, "command", command);
  read(all, "folder", folder);
  read(all, "tree", tree);
  read(all, "environment", environment);
  read(all, "cpus", cpus);
  read(all, "gpus", gpus);
  read(all, "memory", memory);
  read(all, "node", node);
  read(all, "labels", labels);
  read(all, "retries", retries);
  read(all, "notice_ms", notice_ms);
  read(all, "nodes", nodes);
  read(all, "queue", queue);
  read(all, "priority", priority);
  read(all, "estimate_ms", estimate_ms);
  read(all, "gang", gang);
  read(all, "preemptible", preemptible);
}

}  // namespace troupe::jobs
