using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Prevents another site's table from being merged with the local one if the two only have their name in common. It
/// compares their <see cref="TableLineage"/>s, and records each merge in the local one.
/// </summary>
/// <param name="local">This cluster.</param>
internal sealed class HeardLineages(LocalSite local)
{
    private readonly TableAdmission _admission = new(local);

    /// <summary>Skips unchanged tables: every page lists all tables, and most are as they were.</summary>
    private readonly Dictionary<string, (long Revision, ToldTable Told)> _noted = new(StringComparer.Ordinal);

    /// <summary>Makes the next page check all tables again.</summary>
    public void Forget() => _noted.Clear();

    /// <summary>Checks a table that is not followed yet.</summary>
    /// <param name="told">What the other site advertises about it.</param>
    /// <param name="theirs">Its definition there.</param>
    /// <param name="mine">Its definition here; null for none.</param>
    /// <param name="copy">The record of an earlier copy under that name; null for none.</param>
    /// <param name="site">The other site.</param>
    /// <param name="own">This site's name.</param>
    /// <returns>
    /// Why its rows must not be replicated, or null; and whether the local table joins an older sharing.
    /// </returns>
    public (string? Refusal, bool Joins) Check(
        ToldTable told, TableDefinition theirs, TableDefinition? mine, CopiedTable? copy, SiteRow site, string own)
    {
        using var rows = local.Store.Read();
        var here = TableLineage.Of(TableLineage.Read(rows, told.Name).Text, mine?.Sharing ?? default);
        var there = TableLineage.Of(told.Lineage, theirs.Sharing);
        if (Refuse(told, here, there, copy?.Here == here.Base ? copy.There : 0) is { } refusal)
        {
            return (refusal, false);
        }

        if (_admission.Refuse(new TableMeeting(site.Name, told, mine, theirs, here, there), own) is { } held)
        {
            return (held, false);
        }

        // A new table chooses the one that it joins. If two others chose it instead, it would connect them.
        var isAwaited = there.IsNew && !here.IsNew && !here.IsSameTable(there) && site.Format >= PageFormats.Second;
        return isAwaited
            ? (ShareAdvice.OfNewcomer(told.Name, site.Name), false)
            : (null, here.IsNew && there.Merged.Any(one => one != here.Base && one != there.Base));
    }

    /// <summary>
    /// Records in the lineage that the other site's table is merged in, before its first row arrives.
    /// </summary>
    /// <returns>The table as it is defined afterwards.</returns>
    /// <exception cref="LinkFault">Another link has changed the lineage meanwhile.</exception>
    public async ValueTask<LinkedTable> NoteAsync(
        LinkedTable table, bool isFollowed, string own, CancellationToken stop)
    {
        var name = table.Here.Name;
var told = table.Told;
        if (_noted.GetValueOrDefault(name) == (table.Here.Revision, told))
        {
            return table;
        }

        (string? Text, long Revision) row;
        using (var rows = local.Store.Read())
        {
            row = TableLineage.Read(rows, name);
        }

        var here = TableLineage.Of(row.Text, table.Here.Definition.Sharing);
        var there = TableLineage.Of(told.Lineage, table.There.Sharing);
        if (!isFollowed && Refuse(told, here, there, followed: 0) is not null)
        {
            throw new LinkFault(LinkReason.Starting, $"the table {name} has merged with another one meanwhile");
        }

        var mine = table.Here.Definition;
var both = here.With(there);
        if (mine.Sites[0] == own && here.SeesReturnIn(both))
        {
            // A site that was away may have mistaken the old departure for a new one. A new edition restates the list
            // of sites.
            var stated = mine with { Sharing = mine.Sharing with { Edition = mine.Sharing.Edition + 1 } };
            table = table with { Here = await local.DefineAsync(name, table.Here, stated, stop) ?? table.Here };
        }

        if (both.ToText() != row.Text)
        {
            _ = await local.ProposeAsync(both.ToReplace(table.Here.Requirement!.Value, row.Revision), stop);
        }

        _noted[name] = (table.Here.Revision, told);
        return table;
    }

    private static string? Refuse(ToldTable told, TableLineage here, TableLineage there, ulong followed)
    {
        if (here.IsSameTable(there))
        {
            return null;
        }

        if (here.HasLeft(there, told.Follows))
        {
            return ShareAdvice.OfLeftHere(told.Name);
        }

        if (there.HasLeft(here, followed))
        {
            return ShareAdvice.OfLeftThere(told.Name);
        }

        // A newly shared table is meant to merge with the first one that it meets.
        return here.IsNew || there.IsNew ? null : ShareAdvice.OfNamesake(told.Name);
    }
}
