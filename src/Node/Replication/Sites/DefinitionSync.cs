using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>A table on whose definition two sites agree.</summary>
/// <param name="Local">The table in this cluster.</param>
/// <param name="RemoteDefinition">Its definition at the other site.</param>
/// <param name="Advertised">Everything that the other site advertised about it.</param>
internal sealed record LinkedTable(Table Local, TableDefinition RemoteDefinition, ToldTable Advertised)
{
    /// <summary>
    /// The entry in the other site's <see cref="SiteRow.Copied"/> that says that the table's initial copy is complete.
    /// </summary>
    public CopiedTable CopyRecord => new(Local.Name, Local.Definition.Sharing.Base, RemoteDefinition.Sharing.Base);
}

/// <summary>
/// Reconciles the local table definitions with those that another site advertises in each page. It creates the tables
/// that are missing here, and adopts definitions with a higher edition. Normally only a table's owner, the first of its
/// sites, changes the definition. A table whose two definitions are incompatible is not replicated.
/// </summary>
/// <remarks>
/// Example: <c>orders</c> has the sites eu and us, so eu is its owner. When eu adds a column, its edition rises from 1
/// to 2, and us adopts that definition from the next page. If us has meanwhile forced a different change, both have
/// edition 2, and the link waits until an operator makes the definitions equal. In this class, <c>mine</c> is the local
/// definition, and <c>theirs</c> is the other site's.
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class DefinitionSync(LocalSite local)
{
    private readonly LineageTracker _lineages = new(local);
    private readonly Dictionary<string, (long Revision, TableDefinition Theirs)> _agreedDefinitions = new(
        StringComparer.Ordinal
    );
    private readonly Dictionary<string, (string Text, TableDefinition Definition)> _parsedDefinitions = new(
        StringComparer.Ordinal
    );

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
        if (_parsedDefinitions.Count > head.Tables.Length)
        {
            // Otherwise the definitions of tables that are no longer advertised would accumulate.
            _parsedDefinitions.Clear();
            _agreedDefinitions.Clear();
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

        return (tables, problem ?? Departures.FindSilentTableError(site, head) ?? CheckHistoryAheadOfClock(tables));
    }

    /// <summary>
    /// Adopts the other site's changes of the homes (which site writes which rows). Call it only after all writes that
    /// the other site made before that change have arrived, so that a new home starts with the latest rows.
    /// </summary>
    public async Task AdoptHomesAsync(LinkedTable table, string self, string remoteSite, CancellationToken stop)
    {
        var mine = table.Local.Definition;
        if (mine.Homes.IsEmpty)
        {
            return;
        }

        var merged = HomeDefinition.Merge(mine.Homes, table.RemoteDefinition.Homes, self, remoteSite, mine.Sites);
        if (!merged.SequenceEqual(mine.Homes))
        {
            _ = await local.DefineAsync(table.Local.Name, table.Local, mine with { Homes = merged }, stop);
        }
    }

    /// <summary>
    /// Whether rows that were written under one definition can be read under a later one. <c>hasJoined</c> says that
    /// the site with the older definition already takes part in the shared table.
    /// </summary>
    private static bool IsValidSuccessor(TableDefinition older, TableDefinition newer, bool hasJoined) =>
        // A site that has joined may have missed several editions. The owner has validated each of them, but their
        // combined effect can be invalid as a single change: for example, dropping a column and adding it again with
        // another type. So the columns are left out of the check, by giving both definitions the same ones. They are
        // still checked if only one of the two is free (has no declared columns).
        DefinitionChange.Decide(
            hasJoined && older.IsFree == newer.IsFree ? older with { Columns = newer.Columns } : older,
            newer,
            out _
        )
            is null;

    /// <returns>The table if it is shared, or else why it can't start; neither if it is ignored.</returns>
    private async ValueTask<(LinkedTable? Table, LinkException? Problem)> ReconcileTableAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        ToldTable advertised,
        CopiedTable? copy,
        CancellationToken stop
    )
    {
        if (!TableNames.IsValid(advertised.Name))
        {
            throw new LinkException(
                LinkReason.Malformed,
                $"it shares '{advertised.Name}', which is not a valid table name"
            );
        }

        var localTable = local.FindTable(advertised.Name);

        // The table is followed if its initial copy was made under the current sharing at both sites. This line checks
        // the local sharing (Here), and the other one (There) is checked once its definition is parsed.
        var isFollowed = copy is { Here: not 0 } && copy.Here == localTable?.Definition.Sharing.Base;
        try
        {
            var theirs = ParseDefinition(advertised, self, site);
            isFollowed &= copy?.There == theirs.Sharing.Base;
            var isSharedHere = localTable is { Definition.Sites.IsEmpty: false };
            if (!isSharedHere && copy?.There == theirs.Sharing.Base)
            {
                // The table is not shared here, but was once copied from this very sharing of the other site. So this
                // site has left it, and must not create it again just because the other site has not noticed yet.
                return default;
            }

            if (localTable is { Definition.Sites: { IsEmpty: false } sites } && !sites.Contains(site.Name))
            {
                // The local definition does not name the other site. A site can't add itself: one of the table's sites
                // must add it.
                return default;
            }

            // Before the first copy, check that the two tables have more in common than their name.
            var (mismatch, joins) = isFollowed
                ? default
                : _lineages.Check(advertised, theirs, localTable?.Definition, copy, site, self.Name);
            if (mismatch is not null)
            {
                return (null, new LinkException(LinkReason.Definition, mismatch));
            }

            // Every page lists all tables, and most are unchanged.
            if (
                !IsAgreed(localTable, theirs)
                && ChooseDefinition(advertised.Name, localTable, theirs, self, head, joins) is { } adopted
            )
            {
                localTable = await local.DefineAsync(advertised.Name, localTable, adopted, stop);
            }

            if (localTable?.Definition.Sites.Contains(site.Name) != true)
            {
                return default;
            }

            var linked = new LinkedTable(localTable, theirs, advertised);
            if (self.Rules is null)
            {
                // Under the first version of the merge rules, a site stores no lineages.
                return (linked, null);
            }

            return (await _lineages.RecordMergeAsync(linked, isFollowed, self.Name, stop), null);
        }
        catch (LinkException fault) when (fault.Reason is LinkReason.Definition or LinkReason.Version && !isFollowed)
        {
            // No changes of this table are applied yet, so the link can continue with the others.
            return (null, fault);
        }
    }

    /// <summary>
    /// Returns an error if the time of this site's log is too far ahead of its clock, and the sites don't accept writes
    /// from the future; otherwise null. The log's time never goes back, so after a wrong clock was corrected, new
    /// writes still get future stamps. The other site's link stalls at them, and this reports the cause here.
    /// </summary>
    private LinkException? CheckHistoryAheadOfClock(List<LinkedTable> tables)
    {
        // Both times are in microseconds, and the result is in seconds.
        var ahead = (local.Store.Applied.Time - local.Now) / 1_000_000;
        if (tables.Count == 0 || ahead <= IncomingChanges.MaxClockLead.TotalSeconds)
        {
            return null;
        }

        using var rows = local.Store.Read();
        return PageFormats.AcceptsFutureTimes(rows)
            ? null
            : new LinkException(
                LinkReason.Clock,
                $"it accepts no writes of this site, whose history is {ahead} s ahead of its clock: upgrade all sites "
                    + "and run 'raftctl upgrade finish' at each, or follow 'A clock was far ahead' "
                    + "in docs/operate/site-recovery.md"
            );
    }

    // Whether the two definitions were already compared, and neither has changed since.
    private bool IsAgreed(Table? localTable, TableDefinition theirs) =>
        localTable is not null
        && _agreedDefinitions.TryGetValue(localTable.Name, out var agreed)
        && agreed.Revision == localTable.Revision
        && ReferenceEquals(agreed.Theirs, theirs);

    /// <summary>
    /// Compares the local definition with the other site's, and returns the one to store here; null if the current one
    /// stays. <paramref name="joins"/> says that the local table is newly shared, and joins one that other sites
    /// already share.
    /// </summary>
    private TableDefinition? ChooseDefinition(
        string table,
        Table? localTable,
        TableDefinition theirs,
        OwnSite site,
        PageHead head,
        bool joins
    )
    {
        // In this method, the parameter site is this site, and head describes the other one.
        var self = site.Name;
        var remoteSite = head.Site.Name;
        if (localTable is not { Definition: var mine })
        {
            // The table is missing here, so create it with a sharing of its own. If the definition names this site as a
            // home, this cluster may replace a lost one, whose last writes only the other sites have. So writes to
            // those rows are blocked until it has caught up. Only sites from the second page format on can store that
            // block.
            var blocksHomes = site.Format >= PageFormats.Second && theirs.Homes.Any(home => home.Site == self);
            return theirs with
            {
                Homes = HomeDefinition.InitialHomes(theirs.Homes, self),
                Sharing = new TableSharing(
                    theirs.Sharing.Edition,
                    local.Store.Applied.Revision,
                    SiteIds.New(self),
                    blocksHomes
                ),
            };
        }

        if (mine.Sites.IsEmpty)
        {
            // Another site must not gain access to a local table just by naming it.
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfUnshared(table, theirs, remoteSite));
        }

        // Positive if the other site's definition is the newer one.
        var editionOrder = theirs.Sharing.Edition.CompareTo(mine.Sharing.Edition);
        var isSame = SitesDefinition.IsSameShape(mine, theirs);
        // The owner is Sites[0]. If the definitions name different owners, the higher edition normally wins. It does
        // not if the site with the older definition names itself as the owner, because then both sites may have changed
        // the table independently. Nor does it if the local table is only now joining.
        var olderClaimsOwnership = editionOrder > 0 ? mine.Sites[0] == self : theirs.Sites[0] == remoteSite;
        var isContested = mine.Sites[0] != theirs.Sites[0] && (joins || olderClaimsOwnership);
        var older = editionOrder > 0 ? mine : theirs;
        var newer = editionOrder > 0 ? theirs : mine;

        // Two definitions may differ only if one is an undisputed, later edition of the other.
        var isCompatible = isSame;
        if (!isSame && editionOrder != 0 && !isContested)
        {
            var olderHasJoined = editionOrder > 0 ? HasJoined(localTable) : IsFollowed(localTable, remoteSite);
            isCompatible = IsValidSuccessor(older, newer, olderHasJoined);
        }

        if (!isCompatible)
        {
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfDifferent(table, mine, theirs, remoteSite));
        }

        // Every version after 0.2.0 sends the list Without, even an empty one.
        var runsOldestVersion = head.Without is null;
        var dropsOwner = editionOrder > 0 && !theirs.Sites.Contains(mine.Sites[0]);
        if (runsOldestVersion && dropsOwner && IsFollowed(localTable, mine.Sites[0]))
        {
            // The other site runs 0.2.0, and its newer definition omits the owner. That version does so when the owner
            // has removed it, because it believes that the owner has left. The owner still shares the table with this
            // site, so ignore that definition.
            return null;
        }

        // Adopt a newer edition. And a site that joins a table which others already share accepts their owner.
        if (editionOrder > 0 || (joins && mine.Sites[0] != theirs.Sites[0]))
        {
            return Adopt(theirs.Sites, theirs.Sharing.Edition);
        }

        // Two sites that started sharing at the same time each named itself as the owner, and must agree on one: the
        // lower name wins.
        if (
            editionOrder == 0
            && string.CompareOrdinal(theirs.Sites[0], mine.Sites[0]) < 0
            && mine.Sites.Contains(theirs.Sites[0])
        )
        {
            // Keep the sites of both lists. If that adds any to the other site's list, raise the edition, so that the
            // other site adopts the longer list.
            ImmutableArray<string> both = [.. theirs.Sites.Union(mine.Sites)];
            return Adopt(both, theirs.Sharing.Edition + (both.Length > theirs.Sites.Length ? 1 : 0));
        }

        _agreedDefinitions[table] = (localTable.Revision, theirs);
        return null;

        // The other site's definition, with the local homes and sharing. Homes are adopted later, by AdoptHomesAsync.
        TableDefinition Adopt(ImmutableArray<string> sites, long edition) =>
            theirs with
            {
                Sites = sites,
                Homes = mine.Homes,
                Sharing = mine.Sharing with { Edition = edition },
            };
    }

    // Parses and validates an advertised definition. The result is cached until its text changes.
    private TableDefinition ParseDefinition(ToldTable advertised, OwnSite self, SiteRow site)
    {
        if (_parsedDefinitions.TryGetValue(advertised.Name, out var read) && read.Text == advertised.Definition)
        {
            return read.Definition;
        }

        var text = Encoding.UTF8.GetBytes(advertised.Definition);
        var definition = StoredDefinition.Read(text);
        // If writing it back gives another text, it has members that this version ignored.
        if (!DefinitionWriter.Stored(definition).AsSpan().SequenceEqual(text))
        {
            throw new LinkException(
                LinkReason.Version,
                $"its definition of {advertised.Name} has parts that this version does not know: upgrade this site"
            );
        }

        // Validate the definition as if a client had sent it. A home may still name a site that has left, which a
        // client's definition must not. So for this check only, all homes are assigned to the other site.
        using var json = JsonDocument.Parse(
            DefinitionWriter.ForSites(
                definition with
                {
                    Homes = [.. definition.Homes.Select(home => home with { Site = site.Name })],
                }
            )
        );
        var fault = DefinitionReader.Read(advertised.Name, json.RootElement, out _);
        if (fault is null && !(definition.Sites.Contains(self.Name) && definition.Sites.Contains(site.Name)))
        {
            fault = new ValidationError("sites", "does not name both sites");
        }

        if (fault is not null)
        {
            throw new LinkException(
                LinkReason.Definition,
                $"its table {advertised.Name} can't be made here: {fault.Path} {fault.Detail}"
            );
        }

        _parsedDefinitions[advertised.Name] = (advertised.Definition, definition);
        return definition;
    }

    /// <summary>
    /// Whether this site has no rows that were written under an unrelated definition: the table is empty, or its
    /// initial copy from some site is complete.
    /// </summary>
    private bool HasJoined(Table table)
    {
        using var rows = local.Store.Read();
        return rows.SizeOf(table.Name).Rows == 0
            || SiteRow
                .ReadAll(rows)
                .Others.Any(site => site.Copied.Any(copy => copy.Here == table.Definition.Sharing.Base));
    }

    // Whether the table's initial copy from a site is complete under its current sharing.
    private bool IsFollowed(Table table, string site)
    {
        using var rows = local.Store.Read();
        return SiteRow.Read(rows, site)?.Copied.Any(copy => copy.Here == table.Definition.Sharing.Base) == true;
    }
}
