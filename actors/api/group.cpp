#include "troupe/group.h"

#include <set>

#include "actors/api/internal/finish_on_lane.h"
#include "core/base/program_id.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/lane.h"
#include "runtime/process/group_member.h"
#include "runtime/process/process.h"
#include "troupe/context.h"
#include "troupe/errors.h"

namespace troupe {
namespace {

[[noreturn]] void refuse(std::string why) {
  throw_failure(Error(ErrorKind::invalid_argument, std::move(why)));
}

// The actor whose code runs here, or the program.
std::pair<ActorId, std::uint32_t> caller() {
  if (current().cell == nullptr) {
    if (ActorId program = Process::get().program()) return {program, 1};
  }
  const Context& here = context();
  return {here.id(), here.incarnation()};
}

// Who waits for an operation moves it on meanwhile.
class GroupResult final : public detail::FutureState<void> {
 public:
  GroupResult(const std::shared_ptr<Communicator>& group, Work work)
      : FutureState(detail::default_lane()), group_(group), work_(std::move(work)) {}
  // A light actor has others on its lane, which may be the ranks that this one waits for.
  void help(std::int64_t limit) override {
    Lane* lane = Lane::own();
    if (lane != nullptr && lane->hands_off()) return;
    if (auto group = group_.lock()) group->help(work_, limit);
  }

 private:
  const std::weak_ptr<Communicator> group_;
  const Work work_;
};

Future<void> result_of(const std::shared_ptr<Communicator>& group, const Work& work) {
  using State = detail::FutureState<void>;
  auto state = Ref<State>::adopt(new GroupResult(group, work));
  work.then([state](const Result<void>& result) {
    detail::finish_on_lane(state, result ? Result<void>() : result.error());
  });
  return Future<void>(state);
}

}  // namespace

Group::Group(const std::vector<ActorId>& actors, const GroupOptions& options) {
  std::vector<ActorId> members = actors;
  if (options.with_program_) {
    ActorId program = caller().first;
    if (!is_program(program))
      refuse("a group with_program() can be created only by the driver program, not by an actor");
    members.insert(members.begin(), program);
  }
  if (members.empty()) refuse("a group needs at least one member");
  if (std::set<ActorId>(members.begin(), members.end()).size() != members.size()) {
    refuse("the same actor is listed twice in the group");
  }
  auto description = std::make_shared<GroupDescription>();
  description->id = Process::get().new_group();
  for (ActorId member : members) description->members.push_back(member.value);
  description->gpu = options.gpu_;
  description->keep_order = options.keep_order_;
  auto bounded = [](std::chrono::milliseconds time) {
    return static_cast<std::uint32_t>(std::clamp<std::int64_t>(time.count(), 0, UINT32_MAX));
  };
  description->patience_ms = bounded(options.patience_);
  description->limit_ms = bounded(options.deadline_);
  description_ = std::move(description);
  member_ = std::make_shared<std::shared_ptr<GroupMember>>();
}

GroupMember& Group::member() const {
  if (member_ && *member_) return **member_;
  if (!description_) refuse("this Group is empty; create one with make_group");
  auto [who, incarnation] = caller();
  bool ours = false;
  for (auto member : description_->members) ours |= member == who.value;
  if (!ours && is_program(who))
    refuse("the program is not a member of the group; create the group with_program()");
  if (!ours) refuse("actor " + to_string(who) + " is not a member of the group");
  *member_ = GroupMember::of(*description_, who, incarnation);
  return **member_;
}

std::shared_ptr<Communicator> Group::communicator() const {
  if (sub_) return sub_->communicator;
  auto communicator = member().communicator();
  if (!communicator) refuse("the group has not formed: call join() and wait for it");
  return communicator;
}

Future<void> Group::form(bool reform) {
  if (sub_)
    refuse(
        "a subgroup cannot be joined or re-formed on its own: reform() the parent group and split it again");
  Promise<void> promise;
  auto future = promise.future();
  member().join(reform, [promise](Result<void> result) mutable {
    if (result)
      promise.set_value();
    else
      promise.set_error(result.error());
  });
  return future;
}

Future<void> Group::join() { return form(false); }
Future<void> Group::reform() { return form(true); }

Future<Group> Group::split(int color, int key) const {
  Promise<Group> promise;
  auto future = promise.future();
  auto sub = std::make_shared<SubGroup>();
  Operation operation;
  operation.kind = OpKind::split;
  operation.color = color;
  operation.key = key;
  operation.sub = sub;
  communicator()
      ->submit(std::move(operation))
      .then([promise, sub, whole = *this](const Result<void>& result) mutable {
        if (!result) return promise.set_error(result.error());
        Group part;
        if (sub->communicator) {
          auto member = std::make_shared<SubGroupMember>();
          auto all = whole.ranks();
          for (int rank : sub->ranks) member->ranks.push_back(all.at(static_cast<std::size_t>(rank)));
          member->communicator = std::move(sub->communicator);
          part.description_ = whole.description_;
          part.member_ = whole.member_;
          part.sub_ = std::move(member);
        }
        promise.set_value(std::move(part));
      });
  return future;
}

void Group::leave() {
  sub_ = nullptr;
  member_ = nullptr;
  description_ = nullptr;
}

int Group::rank() const { return communicator()->rank(); }
int Group::size() const { return communicator()->size(); }
std::uint64_t Group::generation() const { return member().generation(); }
std::vector<ActorId> Group::ranks() const { return sub_ ? sub_->ranks : member().ranks(); }

Device Group::device() const { return communicator()->device(); }

void Group::block_current_stream() const {
  auto group = communicator();
  result_of(group, group->launched()).get();
  if (auto queued = group->block_current_stream(); !queued) throw_failure(queued.error());
}

Future<void> Group::run(Operation operation) const {
  auto group = communicator();
  return result_of(group, group->submit(std::move(operation)));
}

Future<void> Group::barrier() const { return run({OpKind::barrier}); }

Future<void> Group::broadcast(Tensor tensor, int root) const {
  return run({OpKind::broadcast, ReduceOp::sum, root, tensor, tensor});
}
Future<void> Group::all_reduce(Tensor tensor, ReduceOp op) const {
  return run({OpKind::all_reduce, op, 0, tensor, tensor});
}
Future<void> Group::reduce(Tensor in, Tensor out, int root, ReduceOp op) const {
  return run({OpKind::reduce, op, root, std::move(in), std::move(out)});
}
Future<void> Group::reduce_scatter(Tensor in, Tensor out, ReduceOp op) const {
  return run({OpKind::reduce_scatter, op, 0, std::move(in), std::move(out)});
}
Future<void> Group::all_gather(Tensor in, Tensor out) const {
  return run({OpKind::all_gather, ReduceOp::sum, 0, std::move(in), std::move(out)});
}
Future<void> Group::gather(Tensor in, Tensor out, int root) const {
  return run({OpKind::gather, ReduceOp::sum, root, std::move(in), std::move(out)});
}
Future<void> Group::scatter(Tensor in, Tensor out, int root) const {
  return run({OpKind::scatter, ReduceOp::sum, root, std::move(in), std::move(out)});
}
Future<void> Group::all_to_all(Tensor in, Tensor out, std::vector<std::int64_t> counts) const {
  return run({OpKind::all_to_all, ReduceOp::sum, 0, std::move(in), std::move(out), std::move(counts)});
}
Future<void> Group::send(Tensor tensor, int to) const {
  return run({OpKind::send, ReduceOp::sum, to, std::move(tensor), {}});
}
Future<void> Group::recv(Tensor tensor, int from) const {
  return run({OpKind::recv, ReduceOp::sum, from, {}, std::move(tensor)});
}

Future<void> Group::send_recv(Tensor in, int to, Tensor out, int from) const {
  auto group = communicator();
  if (to == nobody && from == nobody) {
    Work none;
    none.finish(group->broken());
    return result_of(group, none);
  }
  if (to == nobody) return recv(std::move(out), from);
  if (from == nobody) return send(std::move(in), to);
  return result_of(group, group->send_recv(std::move(in), to, std::move(out), from));
}

void Group::write(Writer& to) const {
  if (sub_)
    refuse("a subgroup belongs to the actor that split it and cannot be passed as an argument or returned");
  if (description_) to.note_shared();  // whoever gets it is another rank
  encode(to, description_ ? *description_ : GroupDescription{});
}

void Group::read(Reader& from) {
  auto description = std::make_shared<GroupDescription>();
  decode(from, *description);
  member_ = std::make_shared<std::shared_ptr<GroupMember>>();
  sub_ = nullptr;
  description_ = description->id != 0 ? std::move(description) : nullptr;
}

}  // namespace troupe
