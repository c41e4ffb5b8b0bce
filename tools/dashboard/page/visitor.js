// Who is logged in. It only decides which buttons and pages appear: the head checks every request.
import { ask } from "./head.js";

export const visitor = { name: "", role: "viewer" };

// Resolves to the summary of the cluster, after `visitor` has been updated.
export const readCluster = async () => {
  const cluster = await ask("api/cluster");
  Object.assign(visitor, cluster.visitor);
  return cluster;
};

export const isAdministrator = () => visitor.role === "administrator";

// `user` is the owner of a job or an actor.
export const mayChange = (user) => isAdministrator() || (visitor.role === "user" && user === visitor.name);
