namespace RaftCluster.Node.Consensus.Transport;

/// <summary>The words of a refused hello that both ends of a connection know.</summary>
internal static class HelloRefusal
{
    public const string NotNow = "is starting or stopping";

    /// <summary>Whether a refusal is of a node that answers soon, or is on its way out: nothing for people to look into.</summary>
    public static bool IsPassing(string refusal) => refusal.EndsWith(NotNow, StringComparison.Ordinal);
}
