// Executes concurrent sends and receives (messages.h).
#include "core/base/clock.h"
#include "runtime/group/communicator.h"

namespace troupe {

// Starts the messages at the front of the queue.
void Communicator::begin_messages() {
  if (!messages_) return;
  std::unique_lock lock(mutex_);
  while (!broken_ && !queue_.empty() && !is_collective(queue_.front().operation.kind) &&
         queue_.front().ticket.is_next() && !messages_->conflicts(queue_.front().operation)) {
    Item item = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    begin_message(std::move(item));
    lock.lock();
  }
  messaging_ = !messages_->empty();
  if (messaging_) mesh_->set_deadline(deadline_ns_ = earliest_deadline(messages_->deadline()));
}

void Communicator::begin_message(Item item) {
  if (item.local == Item::Local::self_copy) return conclude(item, launch_self_copy(item));
  recorder_.start(item.record);
  Outcome outcome{begin(item.operation), true};
  try {
    if (!outcome.error) outcome = {messages_->begin(item), false};
  } catch (const std::exception&) {
    outcome = outcome_of_exception(item);
  }
  if (outcome.error) conclude(item, std::move(outcome));
}

// Returns false if the time is up, or if the mesh has failed, which the communicator's thread handles.
bool Communicator::go_on_with_messages(const Turn& turn) {
  std::vector<Messages::Ended> ended;
  if (messages_->take_ended(ended)) {
    for (std::size_t i = 0; i < ended.size(); ++i)
      conclude(ended[i].what, ended[i].to_launch.defined() ? launch_message(std::span(ended).subspan(i))
                                                           : Outcome{std::move(ended[i].error), false});
    return true;
  }
  if (steady_ns() >= turn.until) return false;
  // Nothing wakes the mesh when a queued message gets its turn because another group has failed.
  constexpr std::int64_t kTurnCheckNs = 20'000'000;
  if (mesh_->advance(gpu_ != nullptr ? steady_ns() + kTurnCheckNs : turn.until)) return true;
  if (!turn.may_block) return false;
  std::optional<MeshFailure> failure = mesh_->failure();
  Outcome why = mesh_failure(*messages_->blamed(failure ? failure->ranks : std::vector<int>()));
  for (Item& item : messages_->give_up()) conclude(item, why);
  return true;
}

}  // namespace troupe
