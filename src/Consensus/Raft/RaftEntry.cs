using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>An entry of our log as the Raft library, DotNext, sees it.</summary>
internal readonly struct RaftEntry(LogEntry entry) : IRaftLogEntry
{
    public LogEntry Entry => entry;

    public long Term => entry.Term;

    bool IRaftLogEntry.IsConfiguration => entry.Kind == LogEntryKind.Configuration;

    bool IDataTransferObject.IsReusable => true;

    long? IDataTransferObject.Length => entry.Payload.Length;

    ValueTask IDataTransferObject.WriteToAsync<TWriter>(TWriter writer, CancellationToken token) =>
        writer.Invoke(entry.Payload, token);
}
