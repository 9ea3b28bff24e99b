using System.Globalization;
using RaftCluster.Client;
using RaftCluster.Shared;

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
            ? new Finding(Severity.Good, Check, node.Name, "it has lost no rows of the leaderless tables")
            : Incomplete(node, replicas.Incomplete);
        if (replicas.LostFiles is [_, ..] files)
        {
            yield return new Finding(
                Severity.Warning,
                Check,
                node.Name,
                "it has quarantined rows that are no longer in any table, in its "
                    + $"data directory: {string.Join(", ", files)}",
                "The node's log says why. Restore the rows that you need with 'raftctl "
                    + "import FILE --table TABLE', and remove the files."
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
                var hints = Plural.Of(peer.Hints, "row is", "rows are");
                var replica =
                    peer.Hints > 0
                        ? $"{hints} waiting to be sent to {peer.Node}, whose replica"
                        : $"the replica of {peer.Node}";
                yield return new Finding(
                    isOverdue ? Severity.Warning : Severity.Note,
                    Check,
                    node.Name,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{replica} has not been compared with this one for {peer.ComparedAgoMs / 1000:0} s"
                    ),
                    isOverdue
                        ? $"Bring {peer.Node} back or remove it: tombstones of deleted rows "
                            + "can't be purged while a member is down."
                        : null
                );
            }
        }
    }

    private static Finding Incomplete(ExaminedNode node, long tables)
    {
        var message = string.Create(
            CultureInfo.InvariantCulture,
            $"its replica of {tables} of the leaderless tables is incomplete, and does not count toward read quorums"
        );
        return node.View.Status?.Disk is { Low: true }
            ? new Finding(
                Severity.Warning,
                Check,
                node.Name,
                $"{message}: its disk is low on space, so it accepts no rows",
                "Give the disk more space: the other nodes then repair the replica."
            )
            : new Finding(
                Severity.Warning,
                Check,
                node.Name,
                message,
                "Start all voters, so that they can repair the replica. "
                    + (
                        node.View.Status?.Disk is { Aside: > 0 }
                            ? "If it has a quarantined directory leaderless.damaged-*, that may have the only copy of "
                                + "rows: see docs/replicate/leaderless-repair.md for how to merge it. "
                            : ""
                    )
                    + "If a majority of the disks is lost, run 'raftctl table compare TABLE --accept-loss'."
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
                Partitions(table.Unavailable, "has no majority of its", "have no majority of their")
                    + " replicas available",
                "Start the members that are down: until then, requests for those rows that need a majority fail."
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
                Partitions(table.Unsettled, "has yet to move to its", "have yet to move to their") + " new members",
                table.Paused ? "Moves are paused: run 'raftctl placement resume'." : advice
            );
        }

        string Partitions(long? count, string singular, string plural) =>
            Plural.Partitions(count, table.Table, singular, plural);
    }
}
