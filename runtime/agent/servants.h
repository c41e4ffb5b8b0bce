// The agent's servers: wire::TaskAgent for the head, wire::WorkersAgent for each worker. Both look at the
// agent's state through a weak pointer and fail their calls when it is gone.
//
// Owner: the peer that holds the capability. Thread: the control thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/protocol/jobs.capnp.h"

namespace troupe {

class AgentState;

class AgentServant final : public wire::TaskAgent::Server {
 public:
  using Shutdown = std::function<void(const std::string& reason)>;
  // For the head whose number is `head`: how many were lost before it.
  AgentServant(std::weak_ptr<AgentState> state, std::uint64_t head, Shutdown shutdown)
      : state_(std::move(state)), head_(head), shutdown_(std::move(shutdown)) {}
  kj::Promise<void> startJob(StartJobContext context) override;
  kj::Promise<void> checkProgram(CheckProgramContext context) override;
  kj::Promise<void> place(PlaceContext context) override;
  kj::Promise<void> destroy(DestroyContext context) override;
  kj::Promise<void> endJob(EndJobContext context) override;
  kj::Promise<void> shutdown(ShutdownContext context) override;
  kj::Promise<void> logs(LogsContext context) override;
  kj::Promise<void> flushOutput(FlushOutputContext context) override;
  kj::Promise<void> readJournal(ReadJournalContext context) override;
  kj::Promise<void> storeJournal(StoreJournalContext context) override;
  kj::Promise<void> dropJournal(DropJournalContext context) override;
  kj::Promise<void> keptFiles(KeptFilesContext context) override;
  kj::Promise<void> runTask(RunTaskContext context) override;
  kj::Promise<void> stopTask(StopTaskContext context) override;
  kj::Promise<void> changeTask(ChangeTaskContext context) override;
  kj::Promise<void> readTaskLog(ReadTaskLogContext context) override;
  kj::Promise<void> execInTask(ExecInTaskContext context) override;

 private:
  std::weak_ptr<AgentState> state_;
  std::uint64_t head_;
  Shutdown shutdown_;
};

class WorkersAgentServant final : public wire::WorkersAgent::Server {
 public:
  WorkersAgentServant(std::weak_ptr<AgentState> state, std::uint64_t process)
      : state_(std::move(state)), process_(process) {}
  kj::Promise<void> register_(RegisterContext context) override;
  kj::Promise<void> report(ReportContext context) override;

 private:
  std::weak_ptr<AgentState> state_;
  std::uint64_t process_;
};

}  // namespace troupe
