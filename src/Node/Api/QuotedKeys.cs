using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Makes the idempotency key <c>"a"</c>, as the IETF's draft writes it, name the same outcome as <c>a</c>.
/// </summary>
/// <remarks>
/// Nodes below <see cref="EntryFormats.UnquotedKeys"/> take the quotes as a part of the key. A retry may reach such a
/// node, so a new outcome is stored without the quotes only if there is none, and no other site that could have one.
/// The leader chooses, because a follower's rows may lack the outcome.
/// </remarks>
internal static class QuotedKeys
{
    public static bool IsQuoted(string? key) =>
        key is ['"', _, .., '"'] && !key.AsSpan(1, key.Length - 2).ContainsAny('"', '\\');

    /// <summary>Chooses the spelling that has an outcome, or else the one that every retry will look for.</summary>
    public static IdempotencyOptions Choose(NodeServices node, IdempotencyOptions quoted, IdempotencyOptions bare)
    {
        var isUnquoted = node.Consensus.StateVersion >= EntryFormats.UnquotedKeys && node.Sites.Sessions.Self is null;
        using var rows = node.Store.Read();
        return rows.FindStoredOutcome(quoted) is null && (isUnquoted || rows.FindStoredOutcome(bare) is not null)
            ? bare
            : quoted;
    }
}
