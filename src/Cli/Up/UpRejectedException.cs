namespace RaftCluster.Cli.Up;

/// <summary>A local problem prevents the cluster from starting. The message describes it in one line.</summary>
internal sealed class UpRejectedException(string message) : Exception(message);
