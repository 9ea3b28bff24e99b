namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The texts of a rejected hello that both ends of a connection recognize. The frame has no code, so these
/// words are part of the peer protocol.
/// </summary>
internal static class HelloRejection
{
    public const string StartingOrStopping = "is starting or stopping";

    /// <summary>
    /// Whether a rejection only says that the node is starting or stopping, which is not worth a warning.
    /// </summary>
    public static bool IsTransient(string rejection) =>
        rejection.EndsWith(StartingOrStopping, StringComparison.Ordinal);
}
