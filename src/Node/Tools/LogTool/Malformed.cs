using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>Detects entries that are intact on disk, but can't be decoded.</summary>
internal static class Malformed
{
    /// <summary>Returns why no node could apply an entry; null if it is valid.</summary>
    public static string? FindError(LogEntry entry)
    {
        // Only commands have transactions to decode.
        if (entry.Kind != LogEntryKind.Command || entry.Payload.IsEmpty)
        {
            return null;
        }

        try
        {
            // Reading all transactions is the check, so they are discarded.
            var reader = EntryCodec.ReadTransactions(entry.Payload.Span);
            while (reader.Next(out _)) { }

            return null;
        }
        catch (ExpectationException malformed)
        {
            return $"a command that can't be decoded: {malformed.Message}";
        }
    }
}
