namespace RaftCluster.Chaos.Workloads;

/// <summary>No connection could be established, so nothing of the request was sent.</summary>
/// <param name="inner">Why.</param>
internal sealed class NotSentException(Exception inner) : Exception(inner.Message, inner);
