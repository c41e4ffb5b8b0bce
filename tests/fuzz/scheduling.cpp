// The files and values of the job queue: job files, sbatch scripts, arrays, queues, fleets and traces.
#include <fcntl.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/job_file.h"
#include "actors/jobs/slurm_layout.h"
#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "gcs/queue/trace.h"
#include "runtime/slurm/hostlist.h"
#include "runtime/slurm/submitted_script.h"
#include "tests/fuzz/file_readers.h"
#include "tools/config/fleet_file.h"
#include "tools/config/queue_file.h"
#include "tools/troupe/command.h"
#include "tools/troupe/slurm/columns.h"
#include "tools/troupe/slurm/step_frames.h"
#include "tools/troupe/slurm/step_plan.h"

namespace troupe::fuzz::scheduling_target {
namespace {

void read_job(const std::string& file, const std::string&) {
  jobs::JobRequest request = jobs::read_job_file(file);
  require(!request.command.empty() && request.nodes >= 1, "a job has a command and a node");
  require(std::isfinite(request.cpus) && request.cpus >= 0, "cpus is finite and >= 0");
  require(std::isfinite(request.gpus) && request.gpus >= 0, "gpus is finite and >= 0");
}

void read_script(const std::string&, const std::string& content) {
  jobs::SbatchDirectives directives = jobs::parse_directives(content);
  for (const jobs::FilePatternPart& part : jobs::split_file_pattern(directives.output))
    require(part.text.empty() != (part.letter == 0), "a part of a file name is text or a pattern");
  auto no_nodes = [] { return jobs::QueueNodes(); };
  jobs::lay_out_tasks(directives.resources, no_nodes, directives.request);
  require(directives.request.nodes >= 1 && directives.request.cpus >= 1, "a script has a node and a CPU");
}

void read_step(const std::string&, const std::string& content) {
  const tools::Allocation allocation{{"n1", "n2", "n3"}, {4, 4, 3}, 2};
  tools::StepRequest request = tools::read_step_request(text::split(content, ' '), {});
  tools::complete_step_request(allocation, request);
  auto plan = tools::plan_step(allocation, request, tools::all_slots(allocation));
  require(plan && plan->size() == request.nodes, "an accepted step fits an idle job");
  std::size_t tasks = 0;
  for (const tools::StepNode& node : *plan) {
    require(!node.tasks.empty() && node.slots.gpus.size() <= allocation.gpus,
            "a node has tasks, and the job's GPUs");
    tasks += node.tasks.size();
  }
  require(tasks == request.tasks, "every task has a node");
}

void read_output_format(const std::string&, const std::string& content) {
  using namespace tools::slurm_commands;
  constexpr Field<std::string> kFields[] = {
      {{'j', "JobName", "NAME", 10}, [](const std::string& row) { return row; }}};
  if (content.empty()) return;
  std::string format = text::one_line(content.substr(1), std::string::npos);
  Layout layout(static_cast<Layout::Syntax>(static_cast<unsigned char>(content.front()) % 3), format,
                kFields);
  std::string line = layout.text({layout.cells(std::string("a\nb"), kFields)}, false);
  require(std::ranges::count(line, '\n') == 1, "a row is one line");
}

void read_frames(const std::string& file, const std::string& content) {
  UniqueFd input(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  tools::FrameReader reader;
  std::string again;
  while (reader.read_from(input.get()))
    while (auto frame = reader.next()) again += tools::encode_frame(*frame);
  require(content.starts_with(again), "the frames are those of the stream");
}

void read_submitted_script(const std::string&, const std::string& content) {
  std::string name = slurm::to_entry({});
  std::vector<std::string> environment = {name.substr(0, name.find('=') + 1) + content};
  (void)slurm::take_submitted_script(environment);
  require(environment.empty(), "the command never sees the entry");
}

void read_hostlist(const std::string&, const std::string& content) {
  std::vector<std::string> names = checked(slurm::expand_hostlist(content));
  auto again = slurm::expand_hostlist(slurm::compress_hostlist(names));
  require(again && *again == names, "compression keeps the names and their order");
}

void read_array(const std::string&, const std::string& content) {
  auto array = jobs::parse_array_spec(content);
  if (!array) throw tools::Failed(array.error());
  require(!array->indexes.empty(), "an array has a job");
  require(std::ranges::adjacent_find(array->indexes, std::greater_equal()) == array->indexes.end(),
          "the indexes of an array ascend");
}

void read_queues(const std::string& file, const std::string&) { tools::read_queues(file); }

void read_simulated_cluster(const std::string& file, const std::string&) { tools::read_cluster(file); }

void read_fleet(const std::string& file, const std::string&) {
  tools::FleetFile fleet = tools::read_fleet(file);
  require(fleet.rules.idle >= 0, "the idle timeout is >= 0");
  for (const gcs::NodeType& type : fleet.types) {
    require(type.min <= type.max, "min is at most max");
    require(type.join > 0 && type.cost > 0, "the startup timeout and the cost are > 0");
  }
}

void read_trace(const std::string& file, const std::string&) {
  auto jobs = gcs::read_trace(checked(read_file(file)), file);
  if (!jobs) throw tools::Failed(jobs.error());
  require(std::ranges::is_sorted(*jobs, {}, &gcs::TraceJob::submitted), "jobs are in submission order");
  for (const gcs::TraceJob& job : *jobs) require(job.duration >= 0 && job.gpus >= 0, "amounts are >= 0");
}

constexpr std::array<FileReader, 12> kSchedulingReaders = {{{'j', read_job},
                                                            {'s', read_script},
                                                            {'r', read_step},
                                                            {'m', read_frames},
                                                            {'o', read_output_format},
                                                            {'e', read_submitted_script},
                                                            {'h', read_hostlist},
                                                            {'a', read_array},
                                                            {'q', read_queues},
                                                            {'c', read_simulated_cluster},
                                                            {'f', read_fleet},
                                                            {'t', read_trace}}};

}  // namespace

void run(std::span<const std::uint8_t> input) { run_file_reader(kSchedulingReaders, input); }

std::vector<Input> seeds() {
  return {
      file_input('j', R"(command: python3 train.py
env: {LR: 0.1}
cpus: 2
gpus: 0.5
memory: 4GiB
resources: {tpu: 1}
labels: {zone: a}
array: 0-9%2
after: [7, 8_1]
time_limit: 1h
grace_period: 30s
)"),
      file_input('j', R"(command: [train, --epochs, 3]
workdir: src
upload_workdir: true
nodes: 2
launch: gpu
retries: 3
priority: -5
estimate: 20m
output: "%j.out"
require_topology: rack
topology_wait: 5m
)"),
      file_input('s', R"(#!/bin/bash
#SBATCH --gres=gpu:a100:2 -N 2 --mem 4000 --time=1-02:03:04
#SBATCH -o "%x-%4a.out" --array=1-9:2 --dependency=afterok:7:8 -c4 # comment
srun train
)"),
      file_input('s', R"(#SBATCH -n 12 --ntasks-per-node=4 --gpus-per-task=1 --mem-per-cpu=2G -J 'a b' --nice
#SBATCH --begin=now+1hour --signal=B:USR1@90 --export=ALL,A=1 -x n[1-3] --switches=1@5 -C zone=a -Hb 2027-03-01T08:00
)"),
      file_input('r', "-N2 -n4 -c2 --exact --gpus-per-task=1 -w n[1-2] -m cyclic -lK -o %j-%3t train"),
      file_input('r', "--ntasks-per-node 2 -r1 -O --gres=gpu:1 -x n2 --export=NONE -i 0 -- train"),
      file_input('o', "0%.8j %#j|%%%j"),
      file_input('o', "1jobname:.8x,JobName"),
      file_input('o', "2JobName%-20,job"),
      file_input('m', tools::encode_frame({}) + tools::encode_frame({tools::FrameType::output, 3, "text"})),
      file_input('e', "1 0 10 60000 1 n[1-2]\n#!/bin/sh\n"),
      file_input('h', "a[08-10,3]-b[1-2],c,n9,n10"),
      file_input('a', "0-99:3%8"),
      file_input('a', "1,3,5-7"),
      file_input('q', R"(half_life: 1d
queues:
  vision: {weight: 2, quota: {gpus: 8}, limit: {gpus: 16, memory: 1TB}, members: [alice], max_priority: 5}
  teaching: {limit: {gpus: 0}, default_time_limit: 1h, max_time_limit: 8h}
  cpu: {nodes: [a, "n[01-04]"], labels: {pool: cpu}, user_limit: {cpus: 8, jobs: 2}, reclaim: all}
  speech: {borrows: false, quota: {gpus: 4, cpus: 64}, queues: {training: {weight: 3}, tests: {}}}
)"),
      file_input('c', R"(queues: {a: {weight: 1}}
nodes:
- {count: 4, gpus: 8, cpus: 96, memory: 1TB, resources: {tpu: 2}, rack_size: 2}
)"),
      file_input('f', R"(idle_timeout: 5m
types:
  small: {provider: local, cpus: 4, memory: 8GB, min: 1, max: 10, cost: 2, price: 0.5, labels: {zone: a}}
  large: {provider: slurm, cpus: 32, gpus: 8, max: 4, time: 4h, grace_period: 2m, options: [--time=90]}
)"),
      file_input('f', R"(types:
  pod: {provider: kubernetes, cpus: 4, max: 2, image: "troupe:1", startup_timeout: 2m, pod: {a: [1]}}
kubernetes: {server: "https://a:6443", token_file: data.jsonl, ca_file: data.jsonl, namespace: a, head: "h:7"}
)"),
      file_input('t',
                 "job_id,num_gpu,submit_time,duration,queue,priority\n1,8,0,60.5,a,2\n\"b c\",0.5,9,1,b,0\n"),
      file_input('t',
                 "\xEF\xBB\xBFJobs\r\njob_id,num_gpu,num_cpu,submit_time,duration\r\n2,1,4,1.5,1000.5\r\n")};
}

const bool kIsRegistered = register_target({"scheduling", run, seeds});

}  // namespace troupe::fuzz::scheduling_target
