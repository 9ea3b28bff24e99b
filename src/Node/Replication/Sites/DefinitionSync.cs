using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Goes through the tables that another site advertises in each page, and finds those that the link can replicate. For
/// each table it parses the definition (<see cref="RemoteDefinitions"/>), checks that the two tables have more in
/// common than their name (<see cref="LineageTracker"/>), and creates or updates the local one
/// (<see cref="DefinitionChooser"/>).
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class DefinitionSync(LocalSite local)
{
    private readonly RemoteDefinitions _remoteDefinitions = new();
    private readonly LineageTracker _lineages = new(local);
    private readonly DefinitionChooser _chooser = new(local);

    /// <summary>Creates the tables that this site lacks, and adopts newer definitions.</summary>
    /// <returns>The tables that can be replicated, and the first reason why another one can't start.</returns>
    /// <exception cref="LinkException">
    /// A table that is already followed differs. Nothing may be applied then, because its changes would be skipped.
    /// </exception>
    public async Task<(List<LinkedTable> Tables, LinkException? Problem)> ReconcileAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        CancellationToken stop
    )
    {
        // All three cache their results by table. The entries of tables that are gone must not accumulate.
        var hasStaleEntries = _remoteDefinitions.CachedCount > head.Tables.Length;
        if (hasStaleEntries)
        {
            _remoteDefinitions.ClearCache();
            _chooser.ClearCache();
            _lineages.ClearCache();
        }

        var tables = new List<LinkedTable>();
        var problem = (LinkException?)null;
        var copies = site.Copied.ToDictionary(static copy => copy.Table, StringComparer.Ordinal);
        foreach (var advertised in head.Tables)
        {
            var copy = copies.GetValueOrDefault(advertised.Name);
            var (linked, fault) = await ReconcileTableAsync(self, site, head, advertised, copy, stop);
            problem ??= fault;
            if (linked is not null)
            {
                tables.Add(linked);
            }
        }

        // Two more problems are worth reporting, and don't stop the link: a table that the other site has stopped
        // advertising without a reason (a silent one), and a local log whose time is too far ahead.
        return (tables, problem ?? Departures.FindSilentTableError(site, head) ?? CheckHistoryAheadOfClock(tables));
    }

    /// <summary>
    /// Adopts the other site's changes of the homes (which site writes which rows). Call it only after all writes that
    /// the other site made before that change have arrived, so that a new home starts with the latest rows.
    /// </summary>
    public async Task AdoptHomesAsync(LinkedTable table, string self, string remoteSite, CancellationToken stop)
    {
        var localDefinition = table.Local.Definition;
        if (localDefinition.Homes.IsEmpty)
        {
            return;
        }

        // For each key prefix, the home that has moved more often wins. A home that is handed to this site is adopted
        // only from the site that hands it over, unless that one is no longer among the table's sites.
        var merged = HomeDefinition.Merge(
            localDefinition.Homes,
            table.RemoteDefinition.Homes,
            self,
            remoteSite,
            localDefinition.Sites
        );
        if (!merged.SequenceEqual(localDefinition.Homes))
        {
            _ = await local.DefineAsync(table.Local.Name, table.Local, localDefinition with { Homes = merged }, stop);
        }
    }

    /// <summary>
    /// Reconciles one table. <c>copy</c> is the record of its earlier initial copy from the site, if any.
    /// </summary>
    /// <returns>The table if it can be replicated, or else why it can't start; neither if it is ignored.</returns>
    private async ValueTask<(LinkedTable? Table, LinkException? Problem)> ReconcileTableAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        AdvertisedTable advertised,
        CopiedTable? copy,
        CancellationToken stop
    )
    {
        ThrowIfInvalidName(advertised.Name);
        var localTable = local.FindTable(advertised.Name);

        // A table is followed (the link applies its changes) if its initial copy was made under the current sharing at
        // both sites. The remote half of that needs the parsed definition. If parsing fails, the local half decides.
        var isFollowed = WasCopiedIntoCurrentSharing(copy, localTable);
        try
        {
            var remote = _remoteDefinitions.Parse(advertised, self.Name, site.Name);

            // There is the id (base) of the other site's sharing at the time of the copy.
            var wasCopiedFromRemoteSharing = copy?.There == remote.Sharing.Base;
            isFollowed &= wasCopiedFromRemoteSharing;
            if (IsIgnored(localTable, site.Name, wasCopiedFromRemoteSharing))
            {
                return (Table: null, Problem: null);
            }

            // Check says why the two tables are not the same one (mismatch), or else whether the local one is newly
            // shared and must accept the other's owner (isJoining). A followed table has passed it before its copy.
            var (mismatch, isJoining) = isFollowed
                ? default
                : _lineages.Check(advertised, remote, localTable?.Definition, copy, site, self.Name);
            if (mismatch is not null)
            {
                return (null, new LinkException(LinkReason.Definition, mismatch));
            }

            // Choose returns the definition to store here, or null if the current one stays.
            if (_chooser.Choose(advertised.Name, localTable, remote, self, head, isJoining) is { } adopted)
            {
                localTable = await local.DefineAsync(advertised.Name, localTable, adopted, stop);
            }

            // DefineAsync returns the table as it is now. A client may just have dropped it, or removed that site.
            if (localTable?.Definition.Sites.Contains(site.Name) != true)
            {
                return (Table: null, Problem: null);
            }

            var linked = new LinkedTable(localTable, remote, advertised);

            // Record in the table's lineage that it merges with the other site's, for later calls of Check.
            if (StoresLineages(self))
            {
                linked = await _lineages.RecordMergeAsync(linked, isFollowed, self.Name, stop);
            }

            return (linked, null);
        }
        catch (LinkException fault) when (ConcernsOneTable(fault) && !isFollowed)
        {
            // No changes of this table are applied yet, so the link can continue with the others. For a followed table
            // the fault stalls the link instead, whose position would otherwise pass that table's changes.
            return (null, fault);
        }
    }

    /// <summary>
    /// Whether the local table still has the sharing into which a copy was made. <c>Here</c> is the id (base) of that
    /// sharing, or 0 once the link has stopped following the table.
    /// </summary>
    private static bool WasCopiedIntoCurrentSharing(CopiedTable? copy, Table? localTable) =>
        copy is { Here: not 0 } && copy.Here == localTable?.Definition.Sharing.Base;

    /// <summary>A site stores no lineages under version 1 of the merge rules, for which <c>Rules</c> is null.</summary>
    private static bool StoresLineages(OwnSite self) => self.Rules is not null;

    /// <summary>Whether a fault only says that a definition does not fit, or needs a later release.</summary>
    private static bool ConcernsOneTable(LinkException fault) =>
        fault.Reason is LinkReason.Definition or LinkReason.Version;

    private static void ThrowIfInvalidName(string table)
    {
        if (!TableNames.IsValid(table))
        {
            throw new LinkException(LinkReason.Malformed, $"it shares '{table}', which is not a valid table name");
        }
    }

    /// <summary>Whether the other site advertises a table that this site has chosen not to share with it.</summary>
    private static bool IsIgnored(Table? localTable, string remoteSite, bool wasCopiedFromRemoteSharing)
    {
        if (localTable is { Definition.Sites: { IsEmpty: false } sites })
        {
            // A site can't add itself to a shared table: one of the table's sites must add it.
            return !sites.Contains(remoteSite);
        }

        // The table is not shared here. If it was once copied from this very sharing, this site has left it, and must
        // not create it again just because the other site has not noticed yet.
        return wasCopiedFromRemoteSharing;
    }

    /// <summary>
    /// Returns an error if the other site is rejecting this site's writes as too far in the future; otherwise null. The
    /// log's time never goes back. So if a clock was an hour ahead and is corrected, new writes get future stamps for
    /// an hour. The other site's link stalls at them, and this reports the cause here.
    /// </summary>
    private LinkException? CheckHistoryAheadOfClock(List<LinkedTable> tables)
    {
        var secondsAhead = (local.Store.Applied.Time - local.Now) / TimeSpan.MicrosecondsPerSecond;
        if (tables.Count == 0 || secondsAhead <= IncomingChanges.MaxClockLead.TotalSeconds)
        {
            return null;
        }

        // Once all sites are upgraded, they accept such stamps.
        using var rows = local.Store.Read();
        return PageFormats.AcceptsFutureTimes(rows)
            ? null
            : new LinkException(
                LinkReason.Clock,
                $"it accepts no writes of this site, whose history is {secondsAhead} s ahead of its clock: "
                    + "upgrade all sites and run 'raftctl upgrade finish' at each, or follow 'A clock was far ahead' "
                    + "in docs/operate/site-recovery.md"
            );
    }
}
