using System.Globalization;
using static RaftCluster.Cli.ClusterChecks;

namespace RaftCluster.Cli;

/// <summary>The doctor's checks of each node.</summary>
internal static class NodeChecks
{
    private const long MuchBehind = 10_000;
    private const double SlowSyncMs = 100;
    private const double VerySlowSyncMs = 1000;

    private static readonly TimeSpan _expiresSoon = TimeSpan.FromDays(30);

    private static readonly string[] _goodClocks =
    [
        "tsc",
        "kvm-clock",
        "arch_sys_counter",
        "hyperv_clocksource_tsc_page",
        "xen",
    ];

    internal static IEnumerable<Finding> Of(Patient patient, long? lag) =>
        [
            .. Disk(patient),
            .. Sync(patient),
            .. State(patient, lag),
            .. Elections(patient),
            .. Retention(patient),
            .. Certificate(patient),
            .. Backups(patient),
            .. Archive(patient),
            .. Clock(patient),
            .. Snapshot(patient),
            .. ReplicaChecks.Of(patient),
        ];

    private static IEnumerable<Finding> Disk(Patient patient)
    {
        const string check = "disk";
        if (patient.View.Status?.Disk is not { } disk)
        {
            yield break;
        }

        var message =
            $"{Bytes.Format(disk.Free)} of {Bytes.Format(disk.Total)} are free at {disk.Folder}; reserve {Bytes.Format(disk.Reserve)}, "
            + $"to rewrite files {Bytes.Format(disk.Working)}";
        var needed = disk.Reserve + disk.Working;
        yield return disk switch
        {
            { Low: true } => new Finding(
                Severity.Critical,
                check,
                patient.Name,
                $"{message}: too little, only writes that free space are accepted",
                "Give the disk more space, or delete rows in batches and run 'raftctl compact' after each; writes then resume automatically."
            ),
            { Reserve: 0 } => new Finding(
                Severity.Note,
                check,
                patient.Name,
                $"{message}: with --disk-reserve 0 the node ends when the disk is full"
            ),
            _ when disk.Free < 2 * needed => new Finding(
                Severity.Warning,
                check,
                patient.Name,
                $"{message}: writes are rejected below {Bytes.Format(needed)}",
                "Give the disk more space, keep less history (--keep-history), or run 'raftctl compact'."
            ),
            _ => new Finding(Severity.Good, check, patient.Name, message),
        };
        if (disk.Aside > 0)
        {
            yield return new Finding(
                Severity.Note,
                check,
                patient.Name,
                $"{Bytes.Format(disk.Aside)} are in damaged logs that were set aside",
                $"Once you no longer need to inspect them, remove the folders damaged.N in {disk.Folder}."
            );
        }
    }

    private static IEnumerable<Finding> Snapshot(Patient patient)
    {
        var status = patient.View.Status;
        if (
            status?.Members.FirstOrDefault(member => member.Id == status.Node)?.Snapshot is { LacksRoom: true } snapshot
            && snapshot.Index > status.AppliedIndex
        )
        {
            yield return new Finding(
                Severity.Critical,
                "disk",
                patient.Name,
                $"it can't catch up: its disk has no space for a snapshot of {Bytes.Format(snapshot.TotalBytes)}",
                "Give the disk more space. Or, while the other nodes are healthy, start the node with an empty folder."
            );
        }
    }

    private static IEnumerable<Finding> Sync(Patient patient)
    {
        if (patient.Report?.Sync is not { } sync)
        {
            yield break;
        }

        var message =
            $"half of its log's syncs take up to {Ms(sync.P50Ms)}, 99 of 100 up to {Ms(sync.P99Ms)}, the longest {Ms(sync.MaxMs)}";
        yield return sync.P99Ms switch
        {
            >= VerySlowSyncMs => new Finding(
                Severity.Critical,
                "sync",
                patient.Name,
                message,
                "Every write waits for this: the disk is overloaded or failing; see its own reports."
            ),
            >= SlowSyncMs => new Finding(
                Severity.Warning,
                "sync",
                patient.Name,
                message,
                "Every write waits for this: give the log a faster disk, or one of its own."
            ),
            _ => new Finding(Severity.Good, "sync", patient.Name, message),
        };
    }

    private static IEnumerable<Finding> State(Patient patient, long? lag)
    {
        if ((patient.View.Status, lag) is not ({ } status, { } behind))
        {
            yield break;
        }

        if (status.Rebuilding is { } lost)
        {
            yield return new Finding(
                Severity.Warning,
                "rebuild",
                patient.Name,
                $"is being rebuilt from the others: {lost}",
                "Wait: it gives no vote until then. 'raftctl status' shows how far it is; see why its disk lost what it had."
            );
        }

        if (status.LeaderUnreachable is { } why)
        {
            yield return new Finding(
                Severity.Critical,
                "leader",
                patient.Name,
                $"serves no writes and no fresh reads: {why}",
                "Every node must be able to connect to every other one: see the firewall of the leader's peer port."
            );
        }

        if (status.Drained)
        {
            yield return new Finding(
                Severity.Note,
                "drained",
                patient.Name,
                "does not lead, for maintenance",
                $"'raftctl node undrain {patient.Name}' when that has ended."
            );
        }

        yield return behind > MuchBehind
            ? new Finding(
                Severity.Warning,
                "lag",
                patient.Name,
                string.Create(CultureInfo.InvariantCulture, $"{behind} entries behind"),
                "It catches up by itself if its disk and network are fast enough; see the findings on both."
            )
            : new Finding(
                Severity.Good,
                "lag",
                patient.Name,
                string.Create(CultureInfo.InvariantCulture, $"{behind} entries behind")
            );
        foreach (var member in status.Role == "leader" ? status.Members : [])
        {
            if (member.Id != status.Node && member.LastContactMs > 5 * (patient.Report?.ElectionTimeoutMs ?? 1000))
            {
                yield return new Finding(
                    Severity.Warning,
                    "contact",
                    member.Id,
                    $"{status.Node}, which leads, has had no contact with it for {Ms(member.LastContactMs.Value)}",
                    "See whether it runs, and reaches the leader at its peer address."
                );
            }
        }
    }

    private static IEnumerable<Finding> Elections(Patient patient)
    {
        foreach (var peer in patient.Report?.Peers ?? [])
        {
            if (peer.RoundTrip is not { } trip)
            {
                continue;
            }

            var report = patient.Report!;
            var message =
                $"{peer.Id} responds to it in {Ms(trip.P50Ms)}, 99 of 100 times in {Ms(trip.P99Ms)}; "
                + $"a leader is considered failed after {Ms(report.ElectionTimeoutMs)} (--election-timeout)";
            yield return trip.P99Ms > report.ElectionTimeoutMs / 3
                ? new Finding(
                    Severity.Warning,
                    "elections",
                    patient.Name,
                    message,
                    $"Live leaders will be considered failed: make --election-timeout at least {Ms(10 * trip.P99Ms)}, or the network faster."
                )
                : new Finding(Severity.Good, "elections", patient.Name, message);
        }
    }

    private static IEnumerable<Finding> Retention(Patient patient)
    {
        const string check = "history";
        if (patient.Report is not { History: { } history } report)
        {
            yield break;
        }

        var reach = history.OldestAt is { } oldest ? report.Now - oldest : TimeSpan.Zero;
        var message =
            $"reaches {Durations.Short(reach > TimeSpan.Zero ? reach : TimeSpan.Zero)} back, to revision {history.OldestRevision} of {history.Revision}; kept for "
            + $"{(report.KeepHistoryMs is { } age ? Durations.Short(TimeSpan.FromMilliseconds(age)) : "ever")}"
            + $"{(report.KeepRevisions is { } max ? string.Create(CultureInfo.InvariantCulture, $", at most {max} revisions") : "")}";
        if (report is { KeepHistoryMs: null, KeepRevisions: null })
        {
            yield return new Finding(
                Severity.Note,
                check,
                patient.Name,
                $"{message}: it grows for ever",
                "Set --keep-history or --keep-revisions, or run 'raftctl compact' now and then."
            );
            yield break;
        }

        // The oldest revision may be older than the limit, because the state at the boundary stays readable however old
        // it is.
        var beyond =
            report.KeepRevisions is { } kept
            && history.Revision - history.OldestRevision > kept + 100_000
            && patient.View.Status?.Role == "leader";
        yield return beyond
            ? new Finding(
                Severity.Warning,
                check,
                patient.Name,
                $"{message}: more than that",
                "See whether the cluster has a leader that can write: it bounds history."
            )
            : new Finding(Severity.Good, check, patient.Name, message);
    }

    private static IEnumerable<Finding> Certificate(Patient patient)
    {
        const string check = "certificate";
        if (patient.Report is not { } report)
        {
            yield break;
        }

        if (report.Certificate is not { } certificate)
        {
            yield return new Finding(Severity.Good, check, patient.Name, "not configured: nothing is encrypted");
            yield break;
        }

        if (report.Options.TryGetValue("tls-optional", out var optional) && bool.TryParse(optional, out var on) && on)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                patient.Name,
                "--tls-optional: connections without TLS are accepted, too",
                "When its log names no more clients without TLS, start it with https in --http, and without the option."
            );
        }

        var left = certificate.NotAfter - report.Now;
        var message = $"{certificate.Subject} holds until {certificate.NotAfter:u}";
        if (left <= TimeSpan.Zero || certificate.NotBefore > report.Now)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                patient.Name,
                $"{message}, from {certificate.NotBefore:u} on: not now",
                "Replace it."
            );
        }
        else if (left < _expiresSoon)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                patient.Name,
                $"{message}: {left.TotalDays:0} days",
                "Replace it before."
            );
        }
        else
        {
            yield return new Finding(Severity.Good, check, patient.Name, message);
        }
    }

    private static IEnumerable<Finding> Backups(Patient patient)
    {
        if (patient.View.Status?.Backup is { } backup)
        {
            yield return backup switch
            {
                { Error: { } error } => new Finding(
                    Severity.Warning,
                    "backup",
                    patient.Name,
                    $"the backups in {backup.Folder} fail: {error}",
                    $"Until that is mended, the newest one is {(backup.At is { } at ? $"of {at:u}" : "none at all")}: 'raftctl backup save' makes one elsewhere."
                ),
                { At: null } => new Finding(
                    Severity.Note,
                    "backup",
                    patient.Name,
                    $"none in {backup.Folder} yet: the first one is being made"
                ),
                _ => new Finding(Severity.Good, "backup", patient.Name, $"made in {backup.Folder}"),
            };
        }
    }

    private static IEnumerable<Finding> Archive(Patient patient)
    {
        if (patient.View.Status?.Backup is { } backup && ArchiveText.Lag(backup) is { } lag)
        {
            var message = $"the archive in {backup.Folder} {lag}";
            yield return ArchiveText.IsBehind(backup)
                ? new Finding(
                    Severity.Warning,
                    "archive",
                    patient.Name,
                    message,
                    "It lacks the newer writes. Check that the node has a leader, and see 'raftctl status' for errors."
                )
                : new Finding(Severity.Good, "archive", patient.Name, message);
        }
    }

    private static IEnumerable<Finding> Clock(Patient patient)
    {
        if (patient.Report?.ClockSource is { } source)
        {
            yield return _goodClocks.Contains(source)
                ? new Finding(Severity.Good, "clock source", patient.Name, source)
                : new Finding(
                    Severity.Note,
                    "clock source",
                    patient.Name,
                    $"{source}: reading the time is slow",
                    "Choose tsc or the hypervisor's own in the kernel's clocksource."
                );
        }
    }
}
