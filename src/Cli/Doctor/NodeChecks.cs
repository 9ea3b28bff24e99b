using System.Globalization;
using RaftCluster.Shared;
using static RaftCluster.Cli.ClusterChecks;

namespace RaftCluster.Cli;

internal static class NodeChecks
{
    private const long MaxLagEntries = 10_000;
    private const double SlowSyncMs = 100;
    private const double VerySlowSyncMs = 1000;

    // The leader compacts only periodically, so history may exceed --keep-revisions by this many without a warning.
    private const long ToleratedExtraRevisions = 100_000;

    private static readonly TimeSpan _expiresSoon = TimeSpan.FromDays(30);

    // The Linux clock sources from which reading the time is fast.
    private static readonly string[] _goodClocks =
    [
        "tsc",
        "kvm-clock",
        "arch_sys_counter",
        "hyperv_clocksource_tsc_page",
        "xen",
    ];

    /// <summary>
    /// Runs all checks. <paramref name="lag"/> is how many committed entries the node has yet to apply; null if it sent
    /// no status. A check yields nothing if the node did not send what it needs.
    /// </summary>
    internal static IEnumerable<Finding> Of(ExaminedNode node, long? lag) =>
        [
            .. Disk(node),
            .. Damage(node),
            .. Sync(node),
            .. State(node, lag),
            .. Rollback(node),
            .. InternalErrors(node),
            .. FailedIndexes(node),
            .. Retention(node),
            .. Certificate(node),
            .. Rotations(node),
            .. BackupChecks.Of(node),
            .. DependencyChecks.Of(node),
            .. Clock(node),
            .. Snapshot(node),
            .. ReplicaChecks.Of(node),
        ];

    private static IEnumerable<Finding> Disk(ExaminedNode node)
    {
        const string check = "disk";
        if (node.View.Status?.Disk is not { } disk)
        {
            yield break;
        }

        var message =
            $"{Bytes.Format(disk.Free)} of {Bytes.Format(disk.Total)} are free at {disk.Folder}; reserve "
            + $"{Bytes.Format(disk.Reserve)}, working space {Bytes.Format(disk.Working)}";
        var needed = disk.Reserve + disk.Working;
        yield return disk switch
        {
            { Low: true } => new Finding(
                Severity.Critical,
                check,
                node.Name,
                $"{message}: the disk is low on space, so only writes that free space are accepted",
                (
                    node.View.Status is { Role: "leader" }
                        ? "Run 'raftctl leader transfer' if the other voters have space. "
                        : ""
                )
                    + "Give the disk more space, or delete rows in batches and run 'raftctl compact' after each; "
                    + "writes then resume automatically."
            ),
            { Reserve: 0 } => new Finding(
                Severity.Note,
                check,
                node.Name,
                $"{message}: with --disk-reserve 0 the node exits when the disk is full"
            ),
            // Warn early, at twice the free space below which writes are rejected.
            _ when disk.Free < 2 * needed => new Finding(
                Severity.Warning,
                check,
                node.Name,
                $"{message}: writes are rejected below {Bytes.Format(needed)}",
                "Give the disk more space, keep less history (--keep-history), or run 'raftctl compact'."
            ),
            _ => new Finding(Severity.Good, check, node.Name, message),
        };
        if (disk.Aside > 0)
        {
            yield return new Finding(
                Severity.Note,
                check,
                node.Name,
                $"{Bytes.Format(disk.Aside)} are used by corrupt logs that were quarantined",
                node.View.Status?.Rebuilding is not null
                    ? "Keep the damaged.N directories until the node is rebuilt: "
                        + "they may have the only copy of writes."
                    : $"Once you no longer need to inspect them, remove the damaged.N directories in {disk.Folder}."
            );
        }
    }

    private static IEnumerable<Finding> Snapshot(ExaminedNode node)
    {
        foreach (var member in node.Report?.TooSlowMembers ?? [])
        {
            yield return new Finding(
                Severity.Warning,
                "lag",
                member,
                $"it can't catch up: {node.Name} has stopped retaining the Raft log entries that it needs",
                $"Its disk or its link from {node.Name} is too slow for the writes. Speed those up, "
                    + "raise --snapshot-rate, or give the voters more disk space."
            );
        }

        var status = node.View.Status;

        // The node's own entry among the members shows a snapshot that it could not receive. That matters only until
        // the node has caught up with it in another way.
        if (
            status?.Members.FirstOrDefault(member => member.Id == status.Node)?.Snapshot is { LacksRoom: true } snapshot
            && snapshot.Index > status.AppliedIndex
        )
        {
            yield return new Finding(
                Severity.Critical,
                "disk",
                node.Name,
                $"it can't catch up: its disk has no space for a snapshot of {Bytes.Format(snapshot.TotalBytes)}",
                "Give the disk more space. Or, while the other nodes are healthy, "
                    + "start the node with an empty data directory."
            );
        }
    }

    private static IEnumerable<Finding> Damage(ExaminedNode node)
    {
        if (node.Report?.Damage is { } damage)
        {
            yield return new Finding(
                Severity.Critical,
                "damage",
                node.Name,
                $"has a corrupt file: {damage}",
                node.View.Status?.Members is [_]
                    ? "Export the rows before you stop this node, and keep your backups. See docs/operate/damage.md."
                    : "Start all other nodes, and keep your backups. See docs/runbooks/RaftClusterDamaged.md."
            );
        }
    }

    private static IEnumerable<Finding> Rollback(ExaminedNode node)
    {
        if (node.Report is { LostPositionAt: { } at } report && report.Now - at < TimeSpan.FromDays(1))
        {
            yield return new Finding(
                Severity.Warning,
                "rollback",
                node.Name,
                $"at {at.UtcDateTime:u} it rejected a client that has seen revisions which the cluster has lost",
                "If the nodes were started on a snapshot of their disks, the writes since then "
                    + "are gone, and ETags, fences and generated keys will be reused. See 'Snapshots "
                    + "of disks and volumes' in the manual."
            );
        }
    }

    // An error that has stopped is still worth a bug report, but must not fail the doctor until the next restart.
    private static IEnumerable<Finding> InternalErrors(ExaminedNode node) =>
        from error in node.Report?.InternalErrors ?? []
        select new Finding(
            node.Report!.Now - error.At < TimeSpan.FromMinutes(15) ? Severity.Warning : Severity.Note,
            "errors",
            node.Name,
            RowText.Printable(
                $"the {error.Source} failed at {error.At.UtcDateTime:u} ({error.Count} in all): {error.Reason}"
            ),
            "See docs/runbooks/RaftClusterInternalErrors.md"
        );

    private static IEnumerable<Finding> Sync(ExaminedNode node)
    {
        if (node.Report?.Sync is not { } sync || node.View.DiskFailure is not null)
        {
            yield break;
        }

        var message =
            $"Raft log fsync latency: median {Ms(sync.P50Ms)}, p99 {Ms(sync.P99Ms)}, maximum {Ms(sync.MaxMs)}";
        yield return sync.P99Ms switch
        {
            >= VerySlowSyncMs => new Finding(
                Severity.Critical,
                "sync",
                node.Name,
                message,
                "Every write waits for an fsync. The disk is overloaded or failing: check its diagnostics."
            ),
            >= SlowSyncMs => new Finding(
                Severity.Warning,
                "sync",
                node.Name,
                message,
                "Every write waits for an fsync. Put the Raft log on a faster or dedicated disk."
            ),
            _ => new Finding(Severity.Good, "sync", node.Name, message),
        };
    }

    private static IEnumerable<Finding> State(ExaminedNode node, long? lag)
    {
        if ((node.View.Status, lag) is not ({ } status, { } behind))
        {
            yield break;
        }

        if (status.Rebuilding is { } lost)
        {
            yield return new Finding(
                Severity.Warning,
                "rebuild",
                node.Name,
                $"is being rebuilt from the others: {lost}",
                "Wait for the rebuild to finish; the node can't become the leader until then. 'raftctl "
                    + "status' shows the progress. Find out why its disk lost data."
            );
        }

        if (status.LeaderUnreachable is { } why && node.View.DiskFailure is null)
        {
            yield return new Finding(
                Severity.Critical,
                "leader",
                node.Name,
                $"is not ready: {why}",
                "Every node must be able to connect to every other one: check the firewall of the leader's ports."
            );
        }

        if (status.AddressProblem is { } unconfirmed)
        {
            yield return new Finding(
                Severity.Critical,
                "leader",
                node.Name,
                $"is not ready: {unconfirmed}",
                "First make sure that the nodes with new addresses are not clones."
            );
        }

        if (status.Drained)
        {
            yield return new Finding(
                Severity.Note,
                "drained",
                node.Name,
                "is drained for maintenance, so it avoids becoming the leader",
                $"Run 'raftctl node undrain {node.Name}' when the maintenance is finished."
            );
        }

        yield return behind > MaxLagEntries
            ? new Finding(
                Severity.Warning,
                "lag",
                node.Name,
                $"{Plural.Of(behind, "entry", "entries")} behind",
                "It catches up by itself if its disk and network are fast enough; "
                    + "see the findings about its disk and network."
            )
            : new Finding(Severity.Good, "lag", node.Name, $"{Plural.Of(behind, "entry", "entries")} behind");
    }

    // All nodes have the same indexes, so one report is enough.
    private static IEnumerable<Finding> FailedIndexes(ExaminedNode node) =>
        from index in node.View.Status?.Role == "leader" ? node.Report?.FailedIndexes ?? [] : []
        select new Finding(
            Severity.Warning,
            "indexes",
            Node: null,
            $"the index {index} has failed: it serves no reads, and does not enforce uniqueness",
            "Fix the rows and create the index again, or drop it. See docs/runbooks/RaftClusterIndexFailed.md."
        );

    private static IEnumerable<Finding> Retention(ExaminedNode node)
    {
        const string check = "history";
        if (node.Report is not { History: { } history } report)
        {
            yield break;
        }

        var reach = history.OldestAt is { } oldest ? report.Now - oldest : TimeSpan.Zero;
        var revisionLimit = report.KeepRevisions is { } max
            ? string.Create(CultureInfo.InvariantCulture, $", at most {max} revisions")
            : "";
        var message =
            $"history reaches {Durations.Short(reach > TimeSpan.Zero ? reach : TimeSpan.Zero)} back, to "
            + $"revision {history.OldestRevision} of {history.Revision}; kept for "
            + $"{(report.KeepHistoryMs is { } age ? Durations.Short(TimeSpan.FromMilliseconds(age)) : "ever")}"
            + revisionLimit;
        if (report is { KeepHistoryMs: null, KeepRevisions: null })
        {
            yield return new Finding(
                Severity.Note,
                check,
                node.Name,
                $"{message}: it grows without limit",
                "Set --keep-history or --keep-revisions, or run 'raftctl compact' now and then."
            );
            yield break;
        }

        // Only the number of revisions is checked. The oldest revision may be older than the age limit, because the
        // state at the boundary stays readable however old it is. Only the leader's options apply.
        var exceedsLimit =
            report.KeepRevisions is { } keepRevisions
            && history.Revision - history.OldestRevision - history.Skipped > keepRevisions + ToleratedExtraRevisions
            && node.View.Status?.Role == "leader";
        yield return exceedsLimit
            ? new Finding(
                Severity.Warning,
                check,
                node.Name,
                $"{message}: the history exceeds that limit",
                "Check that the cluster has a leader that can commit writes, because the leader compacts the history."
            )
            : new Finding(Severity.Good, check, node.Name, message);
    }

    private static IEnumerable<Finding> Certificate(ExaminedNode node)
    {
        const string check = "certificate";
        if (node.Report is not { } report)
        {
            yield break;
        }

        if (report.Certificate is not { } certificate)
        {
            yield return new Finding(Severity.Good, check, node.Name, "TLS is not configured: nothing is encrypted");
            yield break;
        }

        if (report.Options.TryGetValue("tls-optional", out var optional) && bool.TryParse(optional, out var on) && on)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                node.Name,
                "--tls-optional: connections without TLS are accepted, too",
                "Once the node's log reports no more clients without TLS, restart it with "
                    + "an https URL in --http and without --tls-optional."
            );
        }

        var end = certificate.ChainNotAfter ?? certificate.NotAfter;
        var left = end - report.Now;
        var subject = end < certificate.NotAfter ? $"its CA, {certificate.FirstToExpire}," : certificate.Subject;
        var message = $"{subject} {(left <= TimeSpan.Zero ? "expired at" : "is valid until")} {end:u}";
        if (left <= TimeSpan.Zero || certificate.NotBefore > report.Now)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                node.Name,
                left <= TimeSpan.Zero
                    ? message
                    : $"{message}, but not before {certificate.NotBefore:u}: it is not valid yet",
                left <= TimeSpan.Zero && end < certificate.NotAfter
                    ? Failure.ExpiredAuthorityHint
                    : "Replace the certificate."
            );
        }
        else if (left < _expiresSoon)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                node.Name,
                $"{message}: {left.TotalDays:0} days left",
                "Replace the certificate before it expires."
            );
        }
        else
        {
            yield return new Finding(Severity.Good, check, node.Name, message);
        }
    }

    private static IEnumerable<Finding> Rotations(ExaminedNode node)
    {
        if (node.Report?.Certificate is { Authority: null, TrustedAuthorities: not null })
        {
            yield return new Finding(
                Severity.Warning,
                "certificate",
                node.Name,
                "its certificate does not lead to a CA in its --tls-ca, so other nodes and clients may reject it",
                "Append the intermediate CAs to the file of --tls-cert, or add the CA to that of --tls-ca."
            );
        }

        if (node.Report?.Certificate?.FilesProblem is { } problem)
        {
            yield return new Finding(
                Severity.Warning,
                "certificate",
                node.Name,
                $"it can't use its TLS files, and keeps using the ones that it loaded earlier: {problem}",
                "Fix the files before the node restarts. If 'raftctl cert rotate' wrote them, run it again."
            );
        }

        foreach (var kind in node.Report?.UnfinishedRotations ?? [])
        {
            yield return new Finding(
                Severity.Warning,
                "rotation",
                node.Name,
                $"'raftctl {kind} rotate' has not finished: the node still accepts "
                    + $"the old {(kind == "cert" ? "CA" : kind)}",
                kind == "cert"
                    ? "Run the command again with --finish, once all clients have the new ca.crt."
                    : "Run the command again to finish the rotation."
            );
        }
    }

    private static IEnumerable<Finding> Clock(ExaminedNode node)
    {
        if (node.Report?.ClockSource is { } source)
        {
            yield return _goodClocks.Contains(source)
                ? new Finding(Severity.Good, "clock source", node.Name, source)
                : new Finding(
                    Severity.Note,
                    "clock source",
                    node.Name,
                    $"{source}: reading the time is slow",
                    "Set the kernel's clocksource to tsc or to the hypervisor's clock."
                );
        }
    }
}
