using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The doctor's checks of a node's replicas of tables without a leader. A replica is incomplete if it may have lost
/// rows, until the other nodes have filled it. Hints are rows whose writes another node has missed. A placed table
/// stores each partition on only some members, its owners.
/// </summary>
internal static class ReplicaChecks
{
    private const string Check = "copies";

    /// <summary>
    /// A comparison of two replicas (anti-entropy) is overdue after this many of its periods plus a minute.
    /// </summary>
    private const int Periods = 3;

    private const int MinuteMs = 60_000;

    internal static IEnumerable<Finding> Of(ExaminedNode node)
    {
        if (node.Report?.Copies is not { } replicas)
        {
            yield break;
        }

        yield return replicas.Incomplete == 0
            ? new Finding(Severity.Good, Check, node.Name, "it has lost no rows of the tables without a leader")
            : Incomplete(node, replicas.Incomplete);
        if (replicas.LostFiles is [_, ..] files)
        {
            yield return new Finding(
                Severity.Warning,
                Check,
                node.Name,
                $"it has set aside rows that no table shows, in its data folder: {string.Join(", ", files)}",
                "Its log says why. Write the rows that you need with 'raftctl import FILE --table TABLE', and remove "
                    + "the files."
            );
        }

        // Only the leader reports the state of placed tables.
        foreach (var finding in (replicas.Placed ?? []).SelectMany(table => Of(node, table)))
        {
            yield return finding;
        }

        foreach (var peer in replicas.Peers)
        {
            var isOverdue = peer.ComparedAgoMs > (Periods * replicas.CompareEveryMs) + MinuteMs;
            if (isOverdue || peer.Hints > 0)
            {
                yield return new Finding(
                    isOverdue ? Severity.Warning : Severity.Note,
                    Check,
                    node.Name,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{peer.Hints} rows wait for {peer.Node}, "
                            + $"with which it has not compared for {peer.ComparedAgoMs / 1000:0} s"
                    ),
                    isOverdue
                        ? $"Bring {peer.Node} back or remove it: no deleted row is forgotten while a member is away."
                        : null
                );
            }
        }
    }

    private static Finding Incomplete(ExaminedNode node, long tables)
    {
        var message = string.Create(
            CultureInfo.InvariantCulture,
            $"its replica of {tables} of the tables without a leader is incomplete, and counts for no read"
        );
        return node.View.Status?.Disk is { Low: true }
            ? new Finding(
                Severity.Warning,
                Check,
                node.Name,
                $"{message}: its disk is low, so it accepts no rows",
                "Give the disk more space: the others then fill the replica."
            )
            : new Finding(
                Severity.Warning,
                Check,
                node.Name,
                message,
                "Start all voters: they fill it. If a majority of the disks is lost, run "
                    + "'raftctl table compare TABLE --accept-loss'."
            );
    }

    private static IEnumerable<Finding> Of(ExaminedNode leader, PlacedInfo table)
    {
        var advice = $"See 'raftctl table placement {table.Table}'.";
        if (table.Unavailable > 0)
        {
            yield return new Finding(
                Severity.Critical,
                Check,
                leader.Name,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{table.Unavailable} partitions of {table.Table} have no majority of their owners"
                ),
                "Start the members that are away: until then, requests for those rows that need a majority fail."
            );
        }

        foreach (var warning in table.Warnings)
        {
            yield return new Finding(Severity.Warning, Check, leader.Name, $"{table.Table}: {warning}", advice);
        }

        if (table.Unsettled > 0)
        {
            yield return new Finding(
                table.Paused ? Severity.Warning : Severity.Note,
                Check,
                leader.Name,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{table.Unsettled} partitions of {table.Table} have yet to move"
                ),
                table.Paused ? "Moves are paused: run 'raftctl placement resume'." : advice
            );
        }
    }
}
