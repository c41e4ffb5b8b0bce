// The table of the program's remote functions, and their submission.
#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <limits>
#include <string>
#include <vector>

#include "actors/api/workers/function_pools.h"
#include "actors/api/workers/function_worker.h"
#include "troupe/detail/function_workers.h"
#include "troupe/function.h"
#include "troupe/gang.h"

namespace troupe {

FunctionOptions& FunctionOptions::resource(const std::string& name, double amount) {
  Resources more = resources();
  detail::set_resource(more, name, amount);
  resources_ = std::move(more);
  return *this;
}

FunctionOptions& FunctionOptions::env(const std::string& name, const std::string& value) {
  detail::set_variable(variables_, name, value);
  return *this;
}

FunctionOptions& FunctionOptions::bundle(const PlacementGroup& group, int index) {
  seat_ = group.bundle(index).seat();
  return *this;
}

FunctionOptions& FunctionOptions::bundle(const PlacementGroup& group) {
  seat_ = group.bundle().seat();
  return *this;
}

MapOptions& MapOptions::window(std::size_t calls) {
  if (calls == 0) throw_failure(Error(ErrorKind::invalid_argument, "window must be >= 1, got 0"));
  window_ = calls;
  return *this;
}

const Resources& FunctionOptions::resources() const {
  tsan::LibraryScope hidden;
  static const Resources usual = [] {
    Resources one;
    one.set_units("cpu", Resources::kOne);
    return one;
  }();
  return resources_ ? *resources_ : usual;
}

namespace detail {
namespace {

constexpr std::size_t kMaxFunctions = kFirstBuiltIn - 2;  // FunctionWorker adds two methods.

std::vector<FunctionEntry*>& entries() {
  static std::vector<FunctionEntry*> all;
  return all;
}

// Indexed by function number.
std::vector<std::string_view>& names() {
  static std::vector<std::string_view> all;
  return all;
}

// The compiler writes the name as "… [with auto F = hits]".
std::string_view short_function_name(std::string_view text) {
  auto from = text.find("F = ");
  return from == text.npos ? text : text.substr(from + 4, text.rfind(']') - from - 4);
}

}  // namespace

std::string name_of_function(std::uint16_t method) {
  return fmt::format("the function {}", names().at(method));
}

std::uint16_t function_count() { return static_cast<std::uint16_t>(names().size()); }

FunctionEntry::FunctionEntry(const char* name, Invocation* (*decode)(Reader&))
    : name_(name), decode_(decode) {
  entries().push_back(this);
}

void FunctionEntry::unknown() const {
  throw_failure(Error(ErrorKind::invalid_argument,
                      fmt::format("the workers do not know this function, because its library was loaded "
                                  "after troupe::Runtime was created: {}",
                                  name_)));
}

const ClassTable& function_table() {
  static const ClassTable table = [] {
    auto& all = entries();
    // The sort is stable, because functions in different files may have the same name.
    std::stable_sort(all.begin(), all.end(), [](const FunctionEntry* a, const FunctionEntry* b) {
      return std::strcmp(a->name_, b->name_) < 0;
    });
    if (all.size() > kMaxFunctions)
      throw_failure(Error(ErrorKind::invalid_argument,
                          fmt::format("a program can submit at most {} distinct functions, got {}",
                                      kMaxFunctions, all.size())));
    static std::vector<MethodEntry> methods;
    for (FunctionEntry* entry : all) {
      entry->number_ = static_cast<std::uint16_t>(methods.size());
      names().push_back(short_function_name(entry->name_));
      methods.push_back({entry->decode_, true, 0, names().back()});
    }
    methods.push_back({&FunctionWorker::decode_retire, false});
    methods.push_back({&FunctionWorker::decode_stand_in_report, false});
    methods.push_back({&decode_exit_watch, false});
    methods.push_back({&decode_ping, false});
    return ClassTable{"functions",
                      &FunctionWorker::construct,
                      [](void* worker) { delete static_cast<FunctionWorker*>(worker); },
                      methods.data(),
                      methods.size(),
                      std::numeric_limits<int>::max()};
  }();
  return table;
}

std::unique_ptr<LineageRequest> function_lineage(const FunctionOptions& options, RepeatFunction repeat) {
  if (options.retries() <= 0) return nullptr;
  return std::make_unique<LineageRequest>(LineageRequest{
      [options, repeat](Reader& arguments) { return repeat(options, arguments); }, options.retries(), true});
}

void submit_function(Lane& lane, const FunctionOptions& options, Piece* piece) {
  if (piece->may_have_inputs) piece->find_inputs();
  piece->retries = std::max(options.retries(), 0);
  piece->after_exceptions = options.retry_exceptions();
  if (options.timeout().count() > 0) piece->deadline = limit_after(options.timeout());
  Inside inside;
  if (FunctionWorker* worker = FunctionWorker::of(current().cell); worker != nullptr && holds(lane))
    return worker->submit(options, piece);
  bool consumes = is_consuming_results();
  if (OnLane here(lane); here) return FunctionPools::of(lane).pool_for(options).submit(piece, consumes);
  lane.post_function([&lane, options, piece, consumes] {
    FunctionPools::of(lane).pool_for(options).submit(piece, consumes);
  });
}

bool waits_for_function_workers(const FunctionOptions& options) {
  Lane& lane = calling_lane();
  Inside inside;
  // The nested functions of a function can use its resources.
  if (FunctionWorker::of(current().cell) != nullptr) return false;
  OnLane here(lane);
  return here && FunctionPools::of(lane).pool_for(options).is_stalled();
}

}  // namespace detail
}  // namespace troupe
