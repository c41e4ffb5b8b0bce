// The program in docs/guides/jobs.md.
#include <troupe/jobs.h>

#include <iostream>

int main() {
  namespace jobs = troupe::jobs;
  using namespace std::chrono_literals;
  jobs::Client client;

  auto id = client.submit(jobs::Job({"sh", "-c", "echo rate $LR"}).env("LR", "0.1").time_limit(10min));
  jobs::Status done = client.watch(id, [](jobs::OutputStream, std::string_view text) { std::cout << text; });
  std::cout << name_of(done.state()) << " with status " << done.exit_status().value_or(-1) << "\n";

  auto large = client.submit(jobs::Job({"true"}).gpus(1000));
  if (client.status(large).wait_reason() == troupe::WaitReason::infeasible) client.stop(large);
  std::cout << name_of(client.status(large).state()) << "\n";
}
