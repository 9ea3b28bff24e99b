using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// The doctor's checks of the production checklist, for a cluster whose profile says that it holds real data. Each
/// finding is a note, because the cluster works, and its operator may have reasons.
/// </summary>
internal static class ProductionChecks
{
    /// <summary>A day, and time for the next daily backup to finish.</summary>
    private static readonly TimeSpan _maxBackupAge = TimeSpan.FromHours(26);

    internal static IEnumerable<Finding> Of(IReadOnlyList<ExaminedNode> nodes, RedundancyInfo? info)
    {
        var reporting = nodes.Where(node => node.Report is not null).ToList();
        if (!reporting.Exists(HasProfile))
        {
            return [];
        }

        var members = (ExaminedNode.LeaderOf(nodes) ?? reporting[0]).View.Status?.Members ?? [];
        var voters = members.Where(member => member.Role == "voter").Select(member => member.Id).ToList();
        Finding?[] findings =
        [
            voters.Count < 3 || int.IsEvenInteger(voters.Count)
                ? Advice(
                    $"the cluster has {Plural.Of(voters.Count, "voter")}",
                    "Run three voters to survive the loss of one, or five to survive the loss of two."
                )
                : null,
            Lacking(
                "no zone is set",
                voters.Where(id =>
                    nodes.Any(node => node.Name == id && node.Report is not null)
                    && RedundancyChecks.ZoneOf(id, nodes, info) is null
                ),
                "Start each voter with --zone, so that the doctor can check that no zone has a majority."
            ),
            Lacking(
                "TLS is not required",
                Names(node => node.Report!.Certificate is null || node.HasSwitch("tls-optional")),
                "Start the nodes with --tls-cert, and without --tls-optional."
            ),
            Lacking(
                "tokens are not required",
                Names(node => node.Report!.AdminTokenCount is null && !node.View.IsReplica),
                "Start the nodes with --admin-token-file."
            ),
            Lacking(
                "--insecure is set",
                Names(node => node.HasSwitch("insecure")),
                "Remove it, so that a node refuses to start without its TLS and tokens."
            ),
            Backup(reporting),
            Lacking(
                "--profile production is not set",
                Names(node => !HasProfile(node) && !node.View.IsReplica),
                "Give all nodes the same profile."
            ),
        ];
        return findings
            .OfType<Finding>()
            .DefaultIfEmpty(
                new(
                    Severity.Good,
                    "checklist",
                    Node: null,
                    "voters, zones, TLS, tokens and backups are fit for production"
                )
            );

        IEnumerable<string> Names(Func<ExaminedNode, bool> isMeant) =>
            reporting.Where(isMeant).Select(node => node.Name);
    }

    private static bool HasProfile(ExaminedNode node) =>
        "production".Equals(node.Report!.Options.GetValueOrDefault("profile"), StringComparison.OrdinalIgnoreCase);

    private static Finding? Backup(List<ExaminedNode> nodes) =>
        nodes.Exists(node =>
            node.View.Status?.Backup is { At: { } at } backup
            && (
                node.Report!.Now - at <= _maxBackupAge
                || (backup.ArchivedRevision is not null && backup.ArchiveLagSeconds <= _maxBackupAge.TotalSeconds)
            )
        )
            ? null
            : Advice(
                $"no node reports a backup from the last {_maxBackupAge.TotalHours:0} hours",
                "Let a node take one at least daily, unless you run 'raftctl backup save' that often."
            );

    private static Finding? Lacking(string what, IEnumerable<string> nodes, string remedy) =>
        string.Join(", ", nodes) is { Length: > 0 } names ? Advice($"{what} at {names}", remedy) : null;

    private static Finding Advice(string what, string remedy) =>
        new(Severity.Note, "checklist", Node: null, what, $"{remedy} See docs/operate/checklist.md.");
}
