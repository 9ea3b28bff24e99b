using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// What the clients were told, held against the rows. Each write has a key of its own, so the version of its row says
/// how often it was applied.
/// </summary>
internal sealed class WriteLedger(History history)
{
    private readonly ConcurrentQueue<(string Key, Proposal Result, string Route)> _told = new();
    private int _keys;
    private int _acknowledged;

    public int Acknowledged => Volatile.Read(ref _acknowledged);

    public string NextKey() => $"k{Interlocked.Increment(ref _keys)}";

    /// <summary>Records the last result of a write, and for a report, which nodes it went through.</summary>
    public void Record(string key, Proposal result, string route)
    {
        _told.Enqueue((key, result, route));
        Interlocked.Add(ref _acknowledged, result is Proposal.Done ? 1 : 0);
    }

    /// <summary>
    /// Returns a check of the results so far. It takes a node's name and rows, which must have all that is committed.
    /// </summary>
    public Action<string, Func<string, Row?>> CheckSoFar()
    {
        var told = _told.ToArray();
        return (node, rowOf) =>
        {
            foreach (var (key, result, route) in told)
            {
                if (FaultOf(result, rowOf(key)) is { } fault)
                {
                    history.Require(false, $"{key} {fault}, on {node}: {route}, {result}");
                }
            }
        };
    }

    private static string? FaultOf(Proposal result, Row? row) =>
        (result, row) switch
        {
            (_, { Version: > 1 }) => "was applied more than once",
            (Proposal.Done, null) => "was acknowledged, and is lost",
            (Proposal.Done done, { } found) when done.Outcome != new Outcome.Written(found.Revision, Version: 1) =>
                "was acknowledged with another outcome",
            (not (Proposal.Done or Proposal.Unknown), not null) => "was rejected, and applied",
            _ => null,
        };
}
