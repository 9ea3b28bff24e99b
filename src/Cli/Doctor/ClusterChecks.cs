using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The doctor's checks of the cluster as a whole.</summary>
internal static class ClusterChecks
{
    internal static IEnumerable<Finding> Of(IReadOnlyList<Patient> patients) =>
        [
            .. Quorum(patients),
            .. Leader(patients),
            .. TwoHistories(patients) is { } two ? [two] : Replicas(patients),
            .. Clocks(patients),
            .. Versions(patients),
            .. Settings(patients),
        ];

    private static IEnumerable<Finding> Quorum(IReadOnlyList<Patient> patients)
    {
        const string check = "quorum";
        foreach (var patient in patients.Where(patient => patient.View.IsForeign))
        {
            yield return new Finding(
                Severity.Critical,
                "cluster",
                patient.Name,
                $"{patient.View.Url.GetLeftPart(UriPartial.Authority)} responds, but {patient.View.Failure}",
                "It was started with an empty folder and no other node's address, or its address leads elsewhere. Stop it, check that its disk is there, "
                    + "and start it on its data; or with an empty folder and --join."
            );
        }

        foreach (var patient in patients.Where(patient => patient.View.Denied is not null))
        {
            yield return new Finding(
                Severity.Warning,
                "token",
                patient.Name,
                $"{patient.View.Url.GetLeftPart(UriPartial.Authority)} rejects the status request: {patient.View.Failure}",
                "--token-file, RAFT_TOKEN_FILE and RAFT_TOKEN name a token; the node may not know a new token yet."
            );
        }

        foreach (
            var patient in patients.Where(patient => patient.View is { Status: null, IsForeign: false, Denied: null })
        )
        {
            yield return new Finding(
                Severity.Warning,
                "reachable",
                patient.Name,
                $"no response from {patient.View.Url.GetLeftPart(UriPartial.Authority)}: {patient.View.Failure}",
                patient.View.Mismatch
                    ?? "Check whether its process runs and what its log says; start it again on its data, and it "
                        + "catches up."
            );
        }

        var voters = patients
            .SelectMany(patient => patient.View.Status?.Members ?? [])
            .Where(member => member.Role is "voter")
            .Select(member => member.Id)
            .Distinct()
            .ToList();
        if (voters.Count == 0)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                null,
                "no node could be queried",
                patients.Select(patient => patient.View.Mismatch).FirstOrDefault(advice => advice is not null)
                    ?? "Name the nodes with --endpoints or RAFT_ENDPOINTS, or start them."
            );
            yield break;
        }

        // A voter without any entry beside others with entries has lost its disk, and gives no vote.
        var hasBegun = patients.Any(patient => patient.View.Status?.LastIndex > 0);
        var up = patients
            .Where(patient => patient.View.Status is { Rebuilding: null } own && (own.LastIndex > 0 || !hasBegun))
            .Select(patient => patient.Name)
            .Intersect(voters)
            .Count();
        var quorum = (voters.Count / 2) + 1;
        var message = $"{up} of {voters.Count} voters work, {quorum} are needed";
        var empty = patients.Count(patient => hasBegun && patient.View.Status?.LastIndex == 0);
        yield return (up - quorum, voters.Count) switch
        {
            (< 0, _) when voters.Count - empty < quorum => new Finding(
                Severity.Critical,
                check,
                null,
                $"{message}: {empty} have empty folders, and give no vote",
                "Start them on their old disks. If those are lost, stop the empty nodes first, and then run "
                    + "'raftctl recover' on the folders that are left."
            ),
            (< 0, _) => new Finding(
                Severity.Critical,
                check,
                null,
                $"{message}: nothing can be written, and no fresh read served",
                "Start the nodes that are away; none of the data is lost by waiting."
            ),
            (0, 1) => new Finding(
                Severity.Note,
                check,
                null,
                $"{message}: this is a single-node cluster, with no redundancy"
            ),
            (0, _) => new Finding(
                Severity.Warning,
                check,
                null,
                $"{message}: one more failure stops all writes",
                "Bring back the nodes that are away, or are being rebuilt, before any maintenance."
            ),
            (var spare, _) => new Finding(
                Severity.Good,
                check,
                null,
                string.Create(CultureInfo.InvariantCulture, $"{message}: {spare} more can fail")
            ),
        };
    }

    private static IEnumerable<Finding> Leader(IReadOnlyList<Patient> patients)
    {
        const string check = "leader";
        if (patients.All(patient => patient.View.Status is null))
        {
            yield break;
        }

        var leader = StatusReport.LeaderOf(patients.Select(patient => patient.View.Status));
        if (leader is null)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                null,
                "no reachable node leads",
                "A majority must run and reach each other at their peer addresses; if these have changed, start the nodes with the new --members. "
                    + "With --failover manual, 'raftctl failover' makes one lead."
            );
            yield break;
        }

        yield return new Finding(Severity.Good, check, null, $"{leader.Node} leads in term {leader.Term}");
        foreach (
            var other in patients.Where(patient =>
                patient.View.Status is { } status && status.Leader?.Id != leader.Node
            )
        )
        {
            yield return new Finding(
                Severity.Warning,
                check,
                other.Name,
                $"does not know {leader.Node} as the leader, but {other.View.Status!.Leader?.Id ?? "nobody"}",
                "When that stays so, it can't be reached by the leader: see its peer address and what is in between."
            );
        }
    }

    /// <summary>
    /// Detects nodes with an older history. This finding replaces the replica comparison, whose advice would destroy
    /// that history.
    /// </summary>
    private static Finding? TwoHistories(IReadOnlyList<Patient> patients)
    {
        var began = patients.Max(patient => patient.Report?.FirstWriteAt);
        var older = patients.Where(patient => EarliestWrite(patient) < began).ToList();
        if (older is [] && patients.Any(LeadsWithoutWrites))
        {
            older = [.. patients.Where(one => EarliestWrite(one) is not null && one.View.Status!.Leader is null)];
        }

        var names = string.Join(", ", older.Select(patient => patient.Name));
        return older is []
            ? null
            : new Finding(
                Severity.Critical,
                "replicas",
                null,
                $"an older history is on {names}: a majority restarted with empty folders",
                $"To keep the older data, stop all nodes and give 'raftctl recover' all folders of {names}, and of "
                    + "survivors that are down: it chooses the fullest. To keep the newer data, empty those folders."
            );

        // A node that was upgraded does not know the first write.
        static DateTimeOffset? EarliestWrite(Patient patient) =>
            patient.Report?.FirstWriteAt ?? patient.Report?.LastWriteAt;

        // A leader that has applied its whole log would know the write.
        static bool LeadsWithoutWrites(Patient patient) =>
            patient is { View.Status: { Role: "leader", Revision: 0 } own, Report: not null }
            && own.AppliedIndex == own.LastIndex
            && EarliestWrite(patient) is null;
    }

    private static IEnumerable<Finding> Replicas(IReadOnlyList<Patient> patients)
    {
        const string check = "replicas";
        var same = patients
            .Where(patient => patient.View.Status?.StateHash is not null)
            .GroupBy(patient => patient.View.Status!.Revision)
            .ToList();
        var differ = same.Find(group => group.Select(patient => patient.View.Status!.StateHash).Distinct().Count() > 1);
        if (differ is not null)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                null,
                $"at revision {differ.Key} the state hashes differ: {string.Join(", ", differ.Select(patient => $"{patient.Name} {patient.View.Status!.StateHash}"))}",
                "Stop writing, keep all data folders, and rebuild the node that differs from the others with --rebuild."
            );
        }
        else if (same.Count > 0)
        {
            var max = same.MaxBy(group => group.Count())!;
            yield return new Finding(
                Severity.Good,
                check,
                null,
                max.Count() > 1
                    ? $"{max.Count()} nodes at revision {max.Key} have the same state hash"
                    : "no two nodes were at the same revision when queried; each compares itself with the leader at every request"
            );
        }
    }

    private static IEnumerable<Finding> Clocks(IReadOnlyList<Patient> patients)
    {
        const string check = "clock";
        var reporting = patients.Where(patient => patient.Report is not null).ToList();
        if (reporting.Count == 0)
        {
            yield break;
        }

        var slowest = reporting.MinBy(patient => patient.ClockOffsetMs)!;
        var fastest = reporting.MaxBy(patient => patient.ClockOffsetMs)!;
        var apart = fastest.ClockOffsetMs - slowest.ClockOffsetMs;
        var uncertainty = fastest.UncertaintyMs + slowest.UncertaintyMs;
        var limit = reporting.Min(patient => patient.Report!.MaxClockSkewMs);
        var message =
            reporting.Count == 1
                ? $"{Ms(Math.Abs(reporting[0].ClockOffsetMs))} apart from this machine's, give or take {Ms(reporting[0].UncertaintyMs)}"
                : $"{slowest.Name}'s and {fastest.Name}'s are {Ms(apart)} apart, give or take {Ms(uncertainty)}; {Ms(limit)} is too much (--max-clock-skew)";
        // Judge only the part of the difference that measurement error can't explain.
        apart = reporting.Count == 1 ? 0 : Math.Max(0, apart - uncertainty);
        if (apart >= limit)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                null,
                message,
                "Set the clocks, by NTP or chrony: history goes by what most of them say, and a node that starts with a clock behind its history waits."
            );
        }
        else if (apart >= limit / 10)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                null,
                message,
                "See that NTP or chrony runs and is in step on both."
            );
        }
        else
        {
            yield return new Finding(Severity.Good, check, null, message);
        }
    }

    private static IEnumerable<Finding> Versions(IReadOnlyList<Patient> patients)
    {
        const string check = "version";
        var versions = patients
            .Where(patient => patient.Report is not null)
            .GroupBy(patient => $"{patient.Report!.Version}, protocol {patient.Report.Protocol}")
            .OrderBy(group => group.Key, StringComparer.Ordinal)
            .ToList();
        if (versions.Count > 1)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                null,
                string.Join(
                    "; ",
                    versions.Select(group => $"{string.Join(", ", group.Select(patient => patient.Name))}: {group.Key}")
                ),
                "This is normal during a rolling upgrade; otherwise upgrade the older nodes."
            );
        }
        else if (versions.Count == 1)
        {
            yield return new Finding(Severity.Good, check, null, $"all run {versions[0].Key}");
        }
    }

    /// <summary>
    /// Checks the settings that must be equal on all nodes, because otherwise behaviour changes with the leader.
    /// </summary>
    private static IEnumerable<Finding> Settings(IReadOnlyList<Patient> patients)
    {
        (string Name, Func<NodeReport, string> Of)[] settings =
        [
            ("--election-timeout", report => Ms(report.ElectionTimeoutMs)),
            ("--heartbeat-interval", report => Ms(report.HeartbeatIntervalMs)),
            ("--keep-history", report => report.KeepHistoryMs is { } age ? Ms(age) : "forever"),
            ("--keep-revisions", report => report.KeepRevisions?.ToString(CultureInfo.InvariantCulture) ?? "all"),
        ];
        foreach (var (name, of) in settings)
        {
            var values = patients
                .Where(patient => patient.Report is not null)
                .GroupBy(patient => of(patient.Report!))
                .ToList();
            if (values.Count > 1)
            {
                yield return new Finding(
                    Severity.Warning,
                    "settings",
                    null,
                    $"{name} differs: {string.Join("; ", values.Select(group => $"{group.Key} at {string.Join(", ", group.Select(patient => patient.Name))}"))}",
                    "Start all nodes with the same value: only the leader's counts."
                );
            }
        }
    }

    internal static string Ms(double milliseconds) =>
        milliseconds switch
        {
            < 1000 => string.Create(CultureInfo.InvariantCulture, $"{milliseconds:0.##} ms"),
            < 3_600_000 => string.Create(CultureInfo.InvariantCulture, $"{milliseconds / 1000:0.##} s"),
            _ => string.Create(CultureInfo.InvariantCulture, $"{milliseconds / 3_600_000:0.##} h"),
        };
}
