using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// Checks rules of docs/internals/invariants-sites.md in the rows' records, after each entry. Later writes would hide
/// most such faults from the audit.
/// </summary>
internal sealed class RecordChecks(LinkedSites sites, World world)
{
    private static readonly byte[] _versions = Encoding.UTF8.GetBytes(SystemTables.Versions);
    private static readonly byte[] _markKey = SharedRows.RecordKeyOf(SharedHistory.Marks, "a"u8);

    /// <summary>For each id of a site, the cluster that has made it.</summary>
    private readonly Dictionary<ulong, ulong> _clusterOfId = [];

    /// <summary>For each row, the last write of each origin of a site that each of some other sites has.</summary>
    public static IEnumerable<(string, byte[], Stamp)> WritesOf(
        SimulatedSite site,
        IEnumerable<SimulatedSite> others
    ) =>
        from other in others
        from table in (string[])[SharedHistory.Newest, SharedHistory.Record, SharedHistory.Sums]
        from row in other.Foremost.RowsOf(SystemTables.Versions, SharedRows.KeysOf(table))
        from write in VersionsIn(row).Seen.Origins
        where SiteNames.AreOfOneSite(write.Origin, SiteNames.HashOf(site.Name) << 32)
        select (table, SharedRecord.KeyOf(row.Value).ToArray(), Stamp.At(write.Number, write.Origin));

    /// <summary>Checks the revisions that a node has just applied.</summary>
    public void Run(SiteNode node, long revisionBefore)
    {
        using var rows = node.Store.Read();
        if (rows.Position.Revision == revisionBefore)
        {
            return;
        }

        using var changes = rows.Changes(new ChangePosition(revisionBefore + 1));
        while (changes.NextTransaction())
        {
            while (changes.NextChange())
            {
                if (changes.Key.SequenceEqual(OwnSite.Key))
                {
                    RequireNewIdAfterRestore(OwnSite.Read(rows)!);
                    RequireLostWritesBack(node.Site, rows, changes.ReadBefore());
                }

                if (!changes.Table.SequenceEqual(_versions))
                {
                    continue;
                }

                if (changes.Kind == ChangeOperation.Delete)
                {
                    RequireDeletedEverywhere(node, changes.Key.ToArray(), VersionsIn(changes.ReadBefore()!));
                }
                else if (changes.Key.SequenceEqual(_markKey))
                {
                    RequireLatestWrite(node, VersionsIn(changes.ReadAfter()!));
                }
            }
        }
    }

    private static string Show(Stamp stamp) => $"{stamp.Time}/{stamp.Origin:x16}";

    private static RowVersions VersionsIn(Row record) => SharedRecord.Read(record.Value).Versions;

    /// <summary>Under its old id, a restored site's writes would claim to replace those that it has lost.</summary>
    private void RequireNewIdAfterRestore(OwnSite own) =>
        world.Require(
            _clusterOfId.TryAdd(own.Id, own.Cluster) || _clusterOfId[own.Id] == own.Cluster,
            $"{own.Name} keeps its id after a restore"
        );

    /// <summary>The usual origin claims all its earlier writes, so a site returns to it only when it has them.</summary>
    private void RequireLostWritesBack(SimulatedSite site, IRowReader rows, Row? ownBefore)
    {
        var before = ownBefore is null
            ? null
            : JsonSerializer.Deserialize(ownBefore.Value.Span, OwnSiteJson.Default.OwnSite);
        var own = OwnSite.Read(rows)!;
        if (before?.SpareSince is null || own.SpareSince is not null || own.Id != before.Id)
        {
            return;
        }

        var revision = rows.Position.Revision;
        foreach (var (table, key, write) in site.OwedWrites)
        {
            var seen = SharedRows.Read(rows, table, key, revision, baseOrigin: 1).Versions.Seen;
            world.Require(
                seen.Has(write) || SharedRows.Forgotten(rows, table, revision).Has(write),
                $"{site} returns to its origin without its lost write {Show(write)} of {table}, which another site has"
            );
        }
    }

    /// <summary>
    /// Under the rule <c>newest</c>, a write is later than all that it replaces, and of concurrent ones the later
    /// wins. So a row that is never deleted shows the latest write that it has seen, in whatever order they came.
    /// </summary>
    private void RequireLatestWrite(SiteNode node, RowVersions row)
    {
        var shown = row.Newest!.Stamp;
        var latest = row.Seen.Origins.Max(static one => Stamp.At(one.Number, one.Origin));
        if (shown != latest)
        {
            world.Fail($"{node.Site} shows the write {Show(shown)}, although it has seen the later {Show(latest)}");
        }
    }

    /// <summary>A site forgets a tombstone only when all have it. A site that goes back may lose it again.</summary>
    private void RequireDeletedEverywhere(SiteNode node, byte[] recordKey, RowVersions tombstone)
    {
        foreach (var site in sites.All.Where(site => !site.IsRecovering && !node.Site.IsRecovering))
        {
            using var rows = site.Foremost.Store.Read();
            if (
                rows.Get(SystemTables.Versions, recordKey, rows.Position.Revision) is { } record
                && VersionsIn(record).Versions.Any(version => !version.IsDelete && tombstone.Seen.Has(version.Stamp))
            )
            {
                var key = Encoding.UTF8.GetString(SharedRecord.KeyOf(record.Value).Span);
                world.Fail($"{node.Site} forgets the tombstone of {key}, while {site} has a version that it deleted");
            }
        }
    }
}
