#include "tools/troupe/slurm/step_reservation.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <thread>

#include "actors/support/checked.h"
#include "core/base/backoff.h"

namespace troupe::tools {
namespace {

// The first byte guards the others and the file's content, which is the number of the next step.
class SlotFile {
 public:
  explicit SlotFile(std::string path)
      : path_(std::move(path)), file_(::open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {
    check(static_cast<bool>(file_));
  }

  void enter() { change(F_OFD_SETLKW, F_WRLCK, 0); }
  void leave() { change(F_OFD_SETLK, F_UNLCK, 0); }
  UniqueFd release() { return std::move(file_); }

  void drop_taken(std::uint32_t rank, Slots& slots) {
    auto is_taken = [this](off_t byte) { return change(F_OFD_GETLK, F_WRLCK, byte) != F_UNLCK; };
    std::erase_if(slots.cpus, [&](std::uint32_t cpu) { return is_taken(byte_of(rank, false, cpu)); });
    std::erase_if(slots.gpus, [&](std::uint32_t gpu) { return is_taken(byte_of(rank, true, gpu)); });
  }

  void take(const StepNode& node) {
    for (std::uint32_t cpu : node.slots.cpus) change(F_OFD_SETLK, F_WRLCK, byte_of(node.rank, false, cpu));
    for (std::uint32_t gpu : node.slots.gpus) change(F_OFD_SETLK, F_WRLCK, byte_of(node.rank, true, gpu));
  }

  std::uint32_t take_step_number() {
    std::uint32_t step = 0;
    check(::pread(file_.get(), &step, sizeof step, 0) >= 0);
    std::uint32_t next = step + 1;
    check(::pwrite(file_.get(), &next, sizeof next, 0) == sizeof next);
    return step;
  }

 private:
  static off_t byte_of(std::uint32_t rank, bool is_gpu, std::uint32_t slot) {
    return 1 + ((off_t{rank} * 2 + (is_gpu ? 1 : 0)) << 32) + slot;
  }

  int change(int command, short type, off_t byte) {
    struct flock lock{};
    lock.l_type = type;
    lock.l_start = byte;
    lock.l_len = 1;
    check(::fcntl(file_.get(), command, &lock) == 0);
    return lock.l_type;
  }

  void check(bool has_succeeded) const {
    if (int number = errno; !has_succeeded) throw_failure(system_error(number, "cannot use " + path_));
  }

  std::string path_;
  UniqueFd file_;
};

}  // namespace

StepReservation reserve_step(const std::string& directory, const Allocation& allocation,
                             const StepRequest& request) {
  SlotFile file(directory + "/steps");
  Backoff backoff(std::chrono::milliseconds(20), std::chrono::milliseconds(500));
  for (bool is_first = true;; is_first = false) {
    file.enter();
    std::vector<Slots> free = all_slots(allocation);
    for (std::uint32_t rank = 0; rank < free.size() && !request.overlaps; ++rank)
      file.drop_taken(rank, free[rank]);
    if (std::optional<StepPlan> plan = plan_step(allocation, request, free)) {
      for (const StepNode& node : *plan)
        if (!request.overlaps) file.take(node);
      std::uint32_t step = file.take_step_number();
      file.leave();
      return {step, std::move(*plan), file.release()};
    }
    file.leave();
    if (is_first && !request.is_quiet)
      std::fputs("srun: waiting for other steps of the job to free their CPUs or GPUs\n", stderr);
    std::this_thread::sleep_for(backoff.next());
  }
}

}  // namespace troupe::tools
