using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 3 of <see cref="SiteLink"/>: finds the tables that can be replicated from another site, and keeps their local
/// definitions up to date. Without it, rows could arrive for a table that is missing here, or has other columns. Every
/// page (response) starts with a head, which advertises the tables that the other site shares with this one. For each
/// of them, this class:
/// <list type="number">
/// <item>parses the other site's definition (<see cref="RemoteDefinitions"/>);</item>
/// <item>ignores the table if this site has chosen not to share it with that site;</item>
/// <item>checks that the two tables have more in common than their name (<see cref="LineageTracker"/>);</item>
/// <item>
/// creates or updates the local table (<see cref="UnitedDefinitions"/>, then <see cref="DefinitionChooser"/>), and
/// records that the two merge.
/// </item>
/// </list>
/// </summary>
/// <remarks>
/// A fault in one table, such as definitions that don't fit, must not stop the others. What it costs depends on the
/// table's <see cref="CopyState"/>, and each <see cref="Outcome"/> says what the link does next.
/// </remarks>
internal sealed class DefinitionSync(LocalSite local, ILogger log)
{
    private readonly RemoteDefinitions _remoteDefinitions = new();
    private readonly LineageTracker _lineages = new(local);
    private readonly UnitedDefinitions _unions = new(local);
    private readonly DefinitionChooser _chooser = new(local);
    private readonly RivalDefinitions _rivals = new(local, log);

    /// <summary>
    /// How the record of a table's initial copy fits the sharings that the two sites have now. Each time a site starts
    /// to share a table, it draws an id for that sharing, its base.
    /// </summary>
    private enum CopyState
    {
        /// <summary>The other site's current sharing was never copied.</summary>
        Missing,

        /// <summary>The copy joins both current sharings, so the link applies the table's changes.</summary>
        Followed,

        /// <summary>It was copied, but the link has stopped following it, or the local sharing has ended.</summary>
        Unfollowed,
    }

    private enum Outcome
    {
        /// <summary>The table can be replicated.</summary>
        Linked,

        /// <summary>This site does not share the table.</summary>
        Ignored,

        /// <summary>This site shares the table, but not with the other one.</summary>
        Unlisted,

        /// <summary>A table that is not followed has a fault, which is only reported.</summary>
        Waiting,

        /// <summary>
        /// A followed table has a fault, and the link is about to skip its changes. So it first stores that it no
        /// longer follows the table, which is then <see cref="Waiting"/>. After the fault, it is copied again.
        /// </summary>
        Interrupted,
    }

    /// <summary>Creates the tables that this site lacks, and adopts newer definitions.</summary>
    /// <returns>The tables that can be replicated, and the first reason why another one can't start.</returns>
    /// <exception cref="LinkException">
    /// The link has just stored that it skips a table, and must read the site's row again.
    /// </exception>
    public async Task<(List<LinkedTable> Tables, LinkException? Problem)> ReconcileAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        CancellationToken stop
    )
    {
        ClearCachesIfTablesAreGone(head);
        var tables = new List<LinkedTable>();
        var problem = (LinkException?)null;
        var copies = site.Copied.ToDictionary(static copy => copy.Table, StringComparer.Ordinal);
        var stillCopied = site.Copied;
        var unlisted = new List<string>();
        foreach (var advertised in head.Tables)
        {
            var copy = copies.GetValueOrDefault(advertised.Name);
            var result = await ReconcileTableAsync(self, site, head, advertised, copy, stop);
            switch (result.Outcome)
            {
                case Outcome.Linked:
                    tables.Add(result.Table!);
                    break;
                case Outcome.Unlisted:
                    unlisted.Add(advertised.Name);
                    break;
                case Outcome.Waiting:
                    problem ??= result.Fault;
                    break;
                case Outcome.Interrupted:
                    Expect.That(copy is not null, "a followed table was copied");
                    stillCopied = stillCopied.Replace(copy, copy.Silenced());
                    break;
            }
        }

        // Both must be stored before the link's position passes a change that it skips.
        if (stillCopied != site.Copied || !unlisted.SequenceEqual(site.Unlisted?.Names ?? []))
        {
            var skipped =
                unlisted.Count == 0 ? null : new UnlistedTables(site.Unlisted?.Since ?? site.Position, [.. unlisted]);
            _ = await local.StoreRowAsync(site with { Copied = stillCopied, Unlisted = skipped }, stop);
            throw new LinkException(LinkReason.Starting, "the tables that the link skips have just changed");
        }

        // One more problem is worth reporting, and does not stop the link: a table that the other site has stopped
        // advertising without a reason (a silent one).
        return (tables, problem ?? Departures.FindSilentTableError(site, head));
    }

    /// <summary>All three helpers cache their results by table. Those of dropped tables must not accumulate.</summary>
    private void ClearCachesIfTablesAreGone(PageHead head)
    {
        if (_remoteDefinitions.CachedCount > head.Tables.Length)
        {
            _remoteDefinitions.ClearCache();
            _chooser.ClearCache();
            _lineages.ClearCache();
        }
    }

    /// <summary>Runs the four steps for one table.</summary>
    /// <param name="copy">The record of its earlier initial copy from the site, if any.</param>
    private async ValueTask<Result> ReconcileTableAsync(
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

        // Until the definition is parsed, the other site counts as having the sharing that was copied.
        var state = StateOf(copy, localTable, copy?.RemoteBase);
        try
        {
            // 1. Parse the definition.
            var remote = _remoteDefinitions.Parse(advertised, self.Name, site.Name);
            state = StateOf(copy, localTable, remote.Sharing.Base);

            // 2. Ignore the table if this site does not want it.
            if (IsIgnored(localTable, site.Name, state))
            {
                return new Result(
                    localTable is { Definition.Sites.IsEmpty: false } ? Outcome.Unlisted : Outcome.Ignored
                );
            }

            // 3. Check that the two are the same table. A followed one has passed this check before its copy.
            var isFollowed = state == CopyState.Followed;
            var (whyKeptApart, isJoining) = isFollowed
                ? default
                : _lineages.Check(advertised, remote, localTable?.Definition, copy, site, self.Name);
            if (whyKeptApart is not null)
            {
                return new Result(Outcome.Waiting, Fault: new LinkException(LinkReason.Definition, whyKeptApart));
            }

            // 4. Create or update the local table. A newly shared one that "is joining" accepts the other's owner.
            (localTable, remote) = await _unions.UniteAsync(self, head, advertised, localTable, remote, stop);
            if (
                localTable is not null
                && !isJoining
                && _rivals.MustOverrule(self, localTable.Definition, remote)
                && _chooser.CanReplaceRemote(localTable, remote, self.Name, site.Name)
            )
            {
                localTable = await _rivals.OverruleAsync(site, localTable, remote, stop);
            }
            else if (_chooser.Choose(advertised.Name, localTable, remote, self, head, isJoining) is { } newDefinition)
            {
                newDefinition = UnitedDefinitions.Complete(self, advertised, localTable, newDefinition);
                await _rivals.ReportIfLostAsync(self.Name, site, localTable, newDefinition, stop);
                localTable = await local.DefineAsync(advertised.Name, localTable, newDefinition, stop);
            }

            localTable = await _unions.AdoptFormerColumnsAsync(self, localTable, remote, stop);

            // A client may just have dropped the table, or removed that site from it.
            if (localTable?.Definition.Sites.Contains(site.Name) != true)
            {
                return new Result(Outcome.Ignored);
            }

            var linked = new LinkedTable(localTable, remote, advertised);
            return new Result(Outcome.Linked, await _lineages.RecordMergeAsync(linked, isFollowed, self.Name, stop));
        }
        catch (LinkException fault) when (ConcernsOneTable(fault))
        {
            return new Result(state == CopyState.Followed ? Outcome.Interrupted : Outcome.Waiting, Fault: fault);
        }
    }

    private static CopyState StateOf(CopiedTable? copy, Table? localTable, ulong? remoteBase) =>
        copy is null || copy.RemoteBase != remoteBase ? CopyState.Missing
        : copy.LocalBase != 0 && copy.LocalBase == localTable?.Definition.Sharing.Base ? CopyState.Followed
        : CopyState.Unfollowed;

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
    private static bool IsIgnored(Table? localTable, string remoteSite, CopyState state)
    {
        if (localTable is { Definition.Sites: { IsEmpty: false } sites })
        {
            // A site can't add itself to a shared table: one of the table's sites must add it.
            return !sites.Contains(remoteSite);
        }

        // The table is not shared here. If it was once copied from this very sharing, this site has left it, and must
        // not create it again just because the other site has not noticed yet.
        return state != CopyState.Missing;
    }

    private readonly record struct Result(Outcome Outcome, LinkedTable? Table = null, LinkException? Fault = null);
}
