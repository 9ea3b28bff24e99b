using System.Text;
using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>A table on whose definition two sites agree.</summary>
/// <param name="Here">The table in this cluster.</param>
/// <param name="There">Its definition at the other site.</param>
/// <param name="Told">All that the other site said of it.</param>
internal sealed record LinkedTable(Table Here, TableDefinition There, ToldTable Told)
{
    /// <summary>The note that it was copied.</summary>
    public CopiedTable Copy => new(Here.Name, Here.Definition.Sharing.Base, There.Sharing.Base);
}

/// <summary>Follows how another site defines the tables that both share.</summary>
/// <param name="local">This cluster.</param>
internal sealed class HeardTables(LocalSite local)
{
    private readonly Dictionary<string, (string Text, TableDefinition Definition)> _read = new(StringComparer.Ordinal);

    /// <summary>Makes the tables that this site lacks, takes newer definitions, and notices tables that the other site shares no longer.</summary>
    /// <returns>The tables that can be shared, and why another one can't begin to be.</returns>
    /// <exception cref="LinkFault">A table that is followed differs. Nothing may be taken then, since its changes would be skipped.</exception>
    public async Task<(List<LinkedTable> Tables, LinkFault? Problem)> DefineAsync(OwnSite own, SiteRow site, PageHead head, CancellationToken stop)
    {
        var (tables, problem) = (new List<LinkedTable>(), (LinkFault?)null);
        foreach (var told in head.Tables)
        {
            var copy = site.Copied.FirstOrDefault(copy => copy.Table == told.Name);
            var known = TableNames.IsValid(told.Name) ? Find(told.Name) : throw new LinkFault(LinkReason.Malformed, $"it shares '{told.Name}', which is no name of a table");
            try
            {
                var theirs = Read(told, own, site);
                if (known?.Definition.Sites.IsEmpty != false && copy?.There == theirs.Sharing.Base)
                {
                    // This site has ended the sharing, and the other one has yet to hear of that.
                    continue;
                }

                if (Decide(told.Name, known?.Definition, theirs, own.Name, site.Name) is { } taken)
                {
                    known = await WriteAsync(told.Name, known, taken, stop);
                }

                if (known?.Definition.Sites.Contains(site.Name) == true)
                {
                    tables.Add(new LinkedTable(known, theirs, told));
                }
            }
            catch (LinkFault fault) when (fault.Reason is LinkReason.Definition or LinkReason.Version && (copy is null || copy.Here != known?.Definition.Sharing.Base))
            {
                problem ??= fault;
            }
        }

        foreach (var copy in site.Copied.Where(copy => head.Tables.All(told => told.Name != copy.Table)))
        {
            if (Find(copy.Table) is { } left && left.Definition.Sharing.Base == copy.Here && left.Definition.Sites.Contains(site.Name))
            {
                _ = await WriteAsync(left.Name, left, SitesDefinition.Without(left.Definition, site.Name, own.Name), stop);
            }
        }

        return (tables, problem);
    }

    /// <summary>Follows which sites write the rows. All that the other site had written when it defined them must be here.</summary>
    public async Task TakeHomesAsync(LinkedTable table, string own, string teller, CancellationToken stop)
    {
        var mine = table.Here.Definition;
        if (!mine.Homes.IsEmpty && HomeDefinition.Merge(mine.Homes, table.There.Homes, own, teller) is var merged && !merged.SequenceEqual(mine.Homes))
        {
            _ = await WriteAsync(table.Here.Name, table.Here, mine with { Homes = merged }, stop);
        }
    }

    /// <summary>The definition to write here; null when the present one stays.</summary>
    private TableDefinition? Decide(string table, TableDefinition? mine, TableDefinition theirs, string own, string teller)
    {
        if (mine is null)
        {
            return theirs with
            {
                Homes = HomeDefinition.Begin(theirs.Homes, own),
                Sharing = new TableSharing(theirs.Sharing.Edition, local.Store.Applied.Revision, SiteIds.New(own)),
            };
        }

        if (mine.Sites.IsEmpty)
        {
            // No other site may open a table of this one by naming it.
            throw new LinkFault(
                LinkReason.Definition,
                $"it shares {table}, and the table {table} here is not shared: run 'raftctl table share {table} --with {teller}' here to merge the two, or drop one of them");
        }

        if (!mine.Sites.Contains(teller))
        {
            // Only a site that has the table can bring another one in.
            return null;
        }

        var (order, isSame) = (theirs.Sharing.Edition.CompareTo(mine.Sharing.Edition), SitesDefinition.IsSameShape(mine, theirs));
        var isContested = mine.Sites[0] != theirs.Sites[0] && (order > 0 ? mine.Sites[0] == own : theirs.Sites[0] == teller);
        var (older, newer) = order > 0 ? (mine, theirs) : (theirs, mine);
        if (!isSame && (order == 0 || isContested || DefinitionChange.Decide(older, newer, out _) is not null))
        {
            throw new LinkFault(
                LinkReason.Definition,
                $"both sites have defined the table {table}, and the definitions differ: make them the same with PUT /v1/tables/{table}?force=true, or unshare it at one site");
        }

        // Two sites that began to share at once have each named itself first, and must agree on one.
        var isTaken = order != 0 ? order > 0 : string.CompareOrdinal(theirs.Sites[0], mine.Sites[0]) < 0 && mine.Sites.Contains(theirs.Sites[0]);
        return !isTaken ? null : theirs with
        {
            Sites = order > 0 ? theirs.Sites : [.. theirs.Sites.Union(mine.Sites)],
            Homes = mine.Homes,
            Sharing = mine.Sharing with { Edition = theirs.Sharing.Edition },
        };
    }

    private TableDefinition Read(ToldTable told, OwnSite own, SiteRow site)
    {
        if (_read.TryGetValue(told.Name, out var read) && read.Text == told.Definition)
        {
            return read.Definition;
        }

        var text = Encoding.UTF8.GetBytes(told.Definition);
        var definition = StoredDefinition.Read(text);
        if (!DefinitionWriter.Stored(definition).AsSpan().SequenceEqual(text))
        {
            throw new LinkFault(LinkReason.Version, $"its definition of {told.Name} has parts that this version does not know: upgrade this site");
        }

        // A home may lie with a site that has left, until somebody takes it.
        using var stated = JsonDocument.Parse(DefinitionWriter.Told(definition with { Homes = [.. definition.Homes.Select(home => home with { Site = site.Name })] }));
        var fault = DefinitionReader.Read(told.Name, stated.RootElement, out _)
            ?? (definition.Sites.Contains(own.Name) && definition.Sites.Contains(site.Name) ? null : new Fault("sites", "does not name both sites"));
        _read[told.Name] = fault is null
            ? (told.Definition, definition)
            : throw new LinkFault(LinkReason.Definition, $"its table {told.Name} can't be made here: {fault.Place} {fault.Detail}");
        return definition;
    }

    private Table? Find(string table)
    {
        using var rows = local.Store.Read();
        return local.Definitions.Find(rows, table, rows.Position.Revision);
    }

    private async Task<Table?> WriteAsync(string table, Table? known, TableDefinition definition, CancellationToken stop)
    {
        var put = new Operation.Put(SystemTables.Tables, Encoding.UTF8.GetBytes(table), DefinitionWriter.Stored(definition), SystemTables.ContentType);
        _ = await local.ProposeAsync(new Transaction([new TableRequirement(table, known?.Revision ?? 0)], [], [put], []), stop);
        return Find(table);
    }
}
