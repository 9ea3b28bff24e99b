using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The commands of <c>raftctl table</c> that control how a table is shared between sites: <c>share</c>,
/// <c>unshare</c>, <c>join</c> and <c>home</c>. A table's definition lists its sites, so sharing is a change of that.
/// </summary>
/// <remarks>
/// With the conflict rule <c>home</c>, only one site, its home, writes each row. A column's merge rule (sum, set or
/// map) applies in a shared table only with the conflict rule <c>merge</c>. Sharing under another rule, and unsharing,
/// remove the merge rules, and the commands warn of that.
/// </remarks>
internal static class ShareCommand
{
    internal static Command Share(Terminal terminal, GlobalOptions globals)
    {
        var name = Table();
        var with = new Option<string[]>("--with")
        {
            Description = "The sites to share it with; may be repeated.",
            HelpName = "site",
            Required = true,
            AllowMultipleArgumentsPerToken = true,
        };
        var conflicts = new Option<ConflictRule?>("--conflicts")
        {
            Description = "The conflict rule for concurrent writes: newest (default), merge, record, prompt or home.",
            HelpName = "rule",
        };
        var homes = new Option<string[]>("--home")
        {
            Description =
                "With --conflicts home: the site that writes all rows, or those with this key prefix: "
                + "eu/=eu. May be repeated.",
            HelpName = "[prefix=]site",
            AllowMultipleArgumentsPerToken = true,
        };
        var addSums = new Option<bool>("--add-sums")
        {
            Description =
                "Allows sharing a table whose existing rows have sum columns. If another site has these rows "
                + "too, their values add up.",
        };
        var command = new Command(
            "share",
            "Shares a table with other clusters: each of them reads and writes it, even during a partition."
        )
        {
            name,
            with,
            conflicts,
            homes,
            addSums,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) =>
                    ShareAsync(
                        context,
                        client,
                        new ShareRequest(
                            context.Parsed.GetRequiredValue(name),
                            SplitAtCommas(context.Parsed.GetRequiredValue(with)),
                            context.Parsed.GetValue(conflicts),
                            context.Parsed.GetValue(homes) ?? [],
                            context.Parsed.GetValue(addSums)
                        )
                    )
            )
        );
        return command;
    }

    /// <summary>Checks the sites and the table's rows, changes the definition, and warns of side effects.</summary>
    private static async Task<int> ShareAsync(CommandContext context, RaftClusterClient client, ShareRequest request)
    {
        var sites = await client.Sites.ListAsync(context.Cancellation);
        if (sites.Name is not { } localSite)
        {
            return FailWithoutLink(context, "this cluster has no site name");
        }

        if (request.Sites.Find(name => sites.Items.All(linked => linked.Name != name)) is { } unlinked)
        {
            return FailWithoutLink(context, $"there is no site '{unlinked}'");
        }

        // A table that is not shared yet may have rows that another site has too. They are then merged: their sums add
        // up, and other values may lose. With --add-sums the user accepts that.
        var table = request.Table;
        var before = await FindAsync(client, table, context.Cancellation);
        var existsUnshared = before is { Sites: null };
        var mayCollide = existsUnshared && !request.AddsSums && await HasRowsAsync(client, table, context.Cancellation);
        var rule = request.Rule ?? (request.Homes.Length > 0 ? ConflictRule.Home : null);
        var sharing = new Sharing(table, before, rule, mayCollide);
        if (RejectSums(context, sharing) is { } rejected)
        {
            return rejected;
        }

        var code = await ChangeAsync(
            context,
            client,
            table,
            found => SharedDefinition(found, sharing, localSite, request.Sites, request.Homes)
        );
        if (code == ExitCodes.Ok)
        {
            await WarnAsync(context.Terminal, sharing);
            await new SharingNotices(context, client, table).OfLocalObjectsAsync();
        }

        return code;
    }

    private static int FailWithoutLink(CommandContext context, string message) =>
        context.Fail(
            ExitCodes.Rejected,
            "no-site",
            message,
            "Link the clusters first: raftctl site add us http://us1:8001"
        );

    private static List<string> SplitAtCommas(string[] words) =>
        [
            .. words.SelectMany(static word =>
                word.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            ),
        ];

    internal static Command Unshare(Terminal terminal, GlobalOptions globals)
    {
        var name = Table();
        var force = new Option<bool>("--force")
        {
            Description =
                "Unshares the table even if this site is the home of some rows, has rows attached to its clients' "
                + "leases, or can't reach the table's owner, or if a site has not finished its initial copy. Writes "
                + "that have not been replicated yet remain only at this site.",
        };
        var command = new Command("unshare", "Stops sharing a table from this cluster. All sites keep their rows.")
        {
            name,
            force,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    var before = await FindAsync(client, table, context.Cancellation);
                    await client.Sites.UnshareAsync(table, context.Parsed.GetValue(force), context.Cancellation);

                    // Warn if unsharing has removed the columns' merge rules.
                    if (
                        ColumnRulesOf(before).Count > 0
                        && ColumnRulesOf(await FindAsync(client, table, context.Cancellation)).Count == 0
                    )
                    {
                        await WarnLostRulesAsync(
                            terminal,
                            table,
                            before,
                            "to share the table with these rules again, PUT a definition that includes them"
                        );
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    internal static Command Join(Terminal terminal, GlobalOptions globals)
    {
        var name = Table();
        var command = new Command(
            "join",
            "Confirms merging this site's table with the same table at the other sites, when 'raftctl site "
                + "list' asks you to decide.\n"
                + "Rows from an earlier sharing then merge, also those that another site has deleted since."
        )
        {
            name,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    await client.Sites.JoinAsync(context.Parsed.GetRequiredValue(name), context.Cancellation);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    internal static Command Home(Terminal terminal, GlobalOptions globals)
    {
        var name = Table();
        var home = new Argument<string>("home")
        {
            Description = "The new home site, or prefix=site for the rows with this key prefix: eu/=us.",
            HelpName = "[prefix=]site",
        };
        var force = new Option<bool>("--force")
        {
            Description =
                "Takes over the rows from a home site that is permanently lost. That site's later writes "
                + "become conflicts.",
        };
        var command = new Command(
            "home",
            "Moves rows of a shared table to another home site. Run it at the site that writes them now.\n"
                + "Until the new home has received all earlier writes, writes to these rows are rejected and have no "
                + "effect."
        )
        {
            name,
            home,
            force,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) =>
                    MoveHomeAsync(
                        context,
                        client,
                        context.Parsed.GetRequiredValue(name),
                        HomeOf(context.Parsed.GetRequiredValue(home)),
                        context.Parsed.GetValue(force)
                    )
            )
        );
        return command;
    }

    private static async Task<int> MoveHomeAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        (string Prefix, string Site) home,
        bool force
    )
    {
        // A node leaves such a home where it is, for the sake of services that state their homes at each start.
        var failovers = (await client.Sites.ListAsync(context.Cancellation)).Failovers;
        if (failovers.FirstOrDefault(one => one.Site == home.Site) is { } failover)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "table-conflict",
                FailoverPlan.StateOf(failover),
                $"Run 'raftctl site failback {home.Site}'. If {failover.To} is lost, fail it over with --force."
            );
        }

        await client.Sites.MoveHomeAsync(table, home.Prefix, home.Site, force, context.Cancellation);
        var notices = new SharingNotices(context, client, table);
        await notices.OfUnconfirmedMoveAsync(home.Site);
        await notices.OfLocalObjectsAsync();
        return ExitCodes.Ok;
    }

    /// <summary>
    /// Returns a table's definition with the sites, the conflict rule and the homes that the user has asked for.
    /// </summary>
    private static TableDefinition SharedDefinition(
        TableDefinition found,
        Sharing sharing,
        string localSite,
        List<string> otherSites,
        string[] specifiedHomes
    )
    {
        // The rule "home" needs homes. Without --home, this site is the home of all rows.
        var needsDefaultHome = found.Home is null && sharing.Rule == ConflictRule.Home;
        return found with
        {
            // A table that is shared for the first time starts with this site.
            Sites = [.. (found.Sites ?? [localSite]).Union(otherSites)],
            Conflicts = sharing.Rule ?? found.Conflicts,
            // Columns can have merge rules, such as "sum", only under the conflict rule "merge".
            Columns =
                sharing.DropsColumnRules && found.Columns is { } columns
                    ? [.. columns.Select(static column => column with { Merge = null })]
                    : found.Columns,
            Home = specifiedHomes.Length > 0 || needsDefaultHome ? HomesOf(specifiedHomes, localSite) : found.Home,
        };
    }

    /// <summary>
    /// Fails the command if sharing could count a sum column twice, and returns the exit code: the table's rows may
    /// collide with another site's, and one of its columns is a sum and stays one. Returns null if it may be shared.
    /// </summary>
    private static int? RejectSums(CommandContext context, Sharing sharing) =>
        sharing is { MayCollide: true, DropsColumnRules: false }
        && sharing.Before?.Columns?.FirstOrDefault(static column => column.Merge == ColumnMerge.Sum) is { } sum
            ? context.Fail(
                ExitCodes.Rejected,
                "table-conflict",
                $"the column {sum.Name} is a sum: if another site has rows of {sharing.Table} too, their values add up",
                "Drop the table at all sites but one, and share it there with --add-sums: the others copy it. "
                    + "To add up the values of tables that were never shared, use --add-sums at each site"
            )
            : null;

    private static async Task WarnAsync(Terminal terminal, Sharing sharing)
    {
        var (table, before, rule, mayCollide) = sharing;
        if (mayCollide)
        {
            await terminal.Error.WriteLineAsync(
                $"raftctl: the rows of {table} have no write timestamps yet. Where another site has other "
                    + $"values, the newer ones may lose the conflict: see 'raftctl conflict list {table}'. If this "
                    + "site has shared the table before, 'raftctl site list' may ask you to decide"
            );
        }

        if (sharing.DropsColumnRules)
        {
            await WarnLostRulesAsync(terminal, table, before, "they apply only with --conflicts merge");
        }
        else if (rule == ConflictRule.Merge && ColumnRulesOf(before).Count == 0)
        {
            await terminal.Error.WriteLineAsync(
                $"raftctl: no column of {table} is a sum, a set or a map, so the newest value of each column wins"
            );
        }
    }

    private static Task<TableDefinition?> FindAsync(
        RaftClusterClient client,
        string table,
        CancellationToken cancellation
    ) => client.Tables.GetAsync(table, new ReadOptions { Consistency = Consistency.Linearizable }, cancellation);

    /// <summary>Whether a table has rows. It lists all tables, because only the listing includes row counts.</summary>
    private static async Task<bool> HasRowsAsync(
        RaftClusterClient client,
        string table,
        CancellationToken cancellation
    ) =>
        (await client.Tables.ListAsync(new ReadOptions { Consistency = Consistency.Linearizable }, cancellation)).Any(
            found => found.Name == table && found.Rows != 0
        );

    /// <summary>Names the columns that have a merge rule other than the default, as in <c>stock (sum)</c>.</summary>
    private static List<string> ColumnRulesOf(TableDefinition? table) =>
        [
            .. (table?.Columns ?? [])
                .Where(static column => column.Merge is ColumnMerge.Sum or ColumnMerge.Set or ColumnMerge.Map)
                .Select(static column => $"{column.Name} ({WireWords.Of(column.Merge!.Value)})"),
        ];

    private static Task WarnLostRulesAsync(Terminal terminal, string table, TableDefinition? before, string advice) =>
        ColumnRulesOf(before) is { Count: > 0 } rules
            ? terminal.Error.WriteLineAsync(
                $"raftctl: {table} has lost the merge rules of {string.Join(", ", rules)}: {advice}"
            )
            : Task.CompletedTask;

    /// <summary>Parses the homes. Keys that no prefix covers keep the local site as their home.</summary>
    private static Dictionary<string, string> HomesOf(IEnumerable<string> specifiedHomes, string localSite)
    {
        var homes = new Dictionary<string, string>(StringComparer.Ordinal) { [""] = localSite };
        foreach (var (prefix, site) in specifiedHomes.Select(HomeOf))
        {
            homes[prefix] = site;
        }

        return homes;
    }

    /// <summary>Parses <c>prefix=site</c>. A site alone has the empty prefix, which covers all keys.</summary>
    private static (string Prefix, string Site) HomeOf(string text) =>
        text.LastIndexOf('=') is >= 0 and var at ? (text[..at], text[(at + 1)..]) : ("", text);

    private static async Task<int> ChangeAsync(
        CommandContext context,
        RaftClusterClient client,
        string table,
        Func<TableDefinition, TableDefinition> change
    )
    {
        var changed = await TableChange.ApplyAsync(
            client,
            table,
            change,
            new WriteOptions(),
            mayNarrow: null,
            context.Cancellation
        );
        return changed is DefineResult.Defined
            ? ExitCodes.Ok
            : context.Fail(
                ExitCodes.PreconditionFailed,
                "precondition-failed",
                "the table's definition kept changing concurrently; nothing was done"
            );
    }

    private static Argument<string> Table() => new("table") { Description = "The table's name." };

    /// <summary>The command line of <c>table share</c>. <c>Rule</c> is null without <c>--conflicts</c>.</summary>
    private sealed record ShareRequest(
        string Table,
        List<string> Sites,
        ConflictRule? Rule,
        string[] Homes,
        bool AddsSums
    );

    /// <summary>What <c>table share</c> has found out before it changes the table.</summary>
    /// <param name="Table">The table's name.</param>
    /// <param name="Before">The table's definition; null if it does not exist.</param>
    /// <param name="Rule">The rule that the user asks for; null keeps the table's.</param>
    /// <param name="MayCollide">
    /// Whether it has rows that were not shared, and <c>--add-sums</c> is not specified.
    /// </param>
    private sealed record Sharing(string Table, TableDefinition? Before, ConflictRule? Rule, bool MayCollide)
    {
        /// <summary>
        /// Whether its columns lose their merge rules, because it is newly shared with a conflict rule other than
        /// <c>merge</c>.
        /// </summary>
        public bool DropsColumnRules => Before?.Sites is null && Rule is not (null or ConflictRule.Merge);
    }
}
