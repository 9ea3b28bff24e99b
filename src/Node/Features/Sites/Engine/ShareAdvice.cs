using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The messages that tell an operator what to do when a local table does not match the one that another site shares. In
/// them, "it" is the other site, and "here" is this one. Each summary names the situation that its message is for.
/// </summary>
/// <remarks>
/// Two tables of one name join when their rows are merged, and are one table from then on. A link waits with one of
/// these messages where that could mix unrelated rows, bring deleted ones back, or count a column with the merge rule
/// <c>sum</c> twice. <c>raftctl table join</c> lets an operator accept the risk where the message offers it.
/// </remarks>
internal static class ShareAdvice
{
    /// <summary>The other site shares a table, and the local table of that name is not shared.</summary>
    public static string OfUnshared(string table, TableDefinition remote, string remoteSite) =>
        $"the remote site shares {table}, and the table {table} here is not shared: "
        + $"{HowToShare(table, remote, remoteSite)} here to merge the "
        + $"two{(MergeDefinition.HasSums(remote) ? ", whose sums then add up" : "")}, or drop one of them";

    /// <summary>The other site still shares a table that this one has left.</summary>
    public static string OfLeftHere(string table) =>
        $"the remote site's {table} is a table that this site has stopped sharing. {ChooseEarlierOrLaterTable(table)}";

    /// <summary>
    /// The other site has stopped sharing the table that this site has, and shares a later one of that name.
    /// </summary>
    public static string OfLeftThere(string table) =>
        $"the remote site has stopped sharing the table {table} here, and its {table} is a newer table of the same "
        + $"name. {ChooseEarlierOrLaterTable(table)}";

    /// <summary>Each of the two tables has been shared with others, and nothing connects them.</summary>
    public static string OfUnrelatedTables(string table) =>
        $"the remote site's {table} and the {table} here are two different tables, and each has been shared with "
        + $"other sites. {ChooseTable(table)}";

    /// <summary>
    /// The other site has just shared its table. This site waits until that one has decided to join the local table.
    /// </summary>
    public static string OfNewcomer(string table, string remoteSite) =>
        $"the remote site has shared a table {table}, which has not joined the one here yet. If that persists, "
        + $"'raftctl site list' at {remoteSite} says why";

    /// <summary>
    /// The local table has rows from before its current sharing, and this site has shared a table of that name earlier.
    /// So the other sites may already have those rows, or have deleted them. Merging is offered only without sums.
    /// </summary>
    public static string OfOldRows(string table, bool hasSums)
    {
        var refill =
            $"To fill {table} again, save its rows with 'raftctl export {table}', and run 'raftctl "
            + $"table unshare {table}' and 'raftctl table drop {table}' here. To keep the rows here instead, do that "
            + "at the other sites";
        return hasSums
            ? $"the table {table} here has rows from an earlier period of sharing, whose sums would count twice. "
                + $"{refill}"
            : $"the table {table} here has rows from an earlier period of sharing, and rows that were deleted since "
                + $"would come back. {refill}. To merge the rows anyway, run 'raftctl table join {table}' here";
    }

    /// <summary>
    /// This cluster replaces a lost one, so it does not remember which tables were dropped. A third site of the table,
    /// <paramref name="site"/>, could tell, but has not responded yet.
    /// </summary>
    public static string OfUnreachedSite(string table, string site) =>
        $"the remote site's {table} may be a table that the other sites have dropped, so this site first synchronizes "
        + $"with {site}: link the two with 'raftctl site add'. If {site} is unreachable and the table is the "
        + $"right one, run 'raftctl table join {table}' here";

    /// <summary>
    /// The other site and a third one, <paramref name="site"/>, offer different tables of one name. Joining both would
    /// mix their rows.
    /// </summary>
    public static string OfTwoTables(string table, string site) =>
        $"the remote site's {table} and that of {site} are two different tables, and this site joins neither until "
        + $"one is left: see 'raftctl site list' at {site}";

    /// <summary>
    /// This site talks to no other one: a merge could delete some of its writes, or it was restored and may be a copy
    /// that runs beside the original. Other sites get the text too, as the rejection of their requests, so it names the
    /// site instead of saying "here".
    /// </summary>
    public static string OfSuspended(OwnSite site) =>
        site.HasStrandedWrites
            ? $"{site.Name} has run on an older copy of its disks meanwhile, so a merge could delete the writes that "
                + $"only its present disks have. Its replication with all other sites is suspended. At {site.Name}, "
                + "stop the writers, save each shared table with 'raftctl export TABLE', and run 'raftctl "
                + $"site name {site.Name}'. Then write again what is missing"
            : $"{site.Name} was restored from a backup or recovered, and its replication with other sites is "
                + $"suspended. If that cluster replaces {site.Name}, stop the old one and run 'raftctl site name "
                + $"{site.Name}' at the new one";

    /// <summary>
    /// Both tables are shared, and their definitions differ. If their conflict rules (<c>Conflicts</c>) differ, the
    /// advice is to share the local table again, with the other site's rule.
    /// </summary>
    public static string OfDifferent(string table, TableDefinition local, TableDefinition remote, string remoteSite) =>
        local.Conflicts == remote.Conflicts
            ? $"both sites have defined the table {table}, and the definitions differ: "
                + $"make them the same with PUT /v1/tables/{table}?force=true, or unshare it at one site"
            : $"the remote site shares {table} with the rule {remote.Conflicts.Name()}, and this site with "
                + $"{local.Conflicts.Name()}: to follow it, run 'raftctl table unshare {table}', and then "
                + $"{HowToShare(table, remote, remoteSite)}";

    /// <summary>Two sites have changed a table's columns concurrently, and no definition has both changes.</summary>
    public static string OfContradiction(string table, ValidationError fault, string owner) =>
        $"both sites have changed the table {table}, and the definitions differ: {fault.Path} {fault.Detail}. At the "
        + $"table's owner, {owner}, drop such a column, or give it the type any if only the types differ";

    /// <summary>The advice if the sites that two owners have added to a table don't fit into its list.</summary>
    public static string OfTooManySites(string table, IEnumerable<string> sites, string owner) =>
        $"both sites have added sites to the table {table}, which would then have more than "
        + $"{SitesDefinition.MaxSites}: {string.Join(", ", sites)}. At the table's owner, {owner}, remove one from "
        + "the definition";

    /// <summary>
    /// The advice if one site has left a table, and shares a later one of the same name. Keeping the earlier table
    /// takes extra steps, because the site that left it can rejoin only a new sharing of it.
    /// </summary>
    private static string ChooseEarlierOrLaterTable(string table) =>
        $"{ChooseTable(table)}. If the earlier table stays, also unshare it at its sites, "
        + $"drop it at all of them but one, "
        + "and share it again there";

    /// <summary>
    /// Asks the operator to choose, because only the operator knows which table has the right rows. The later one can
    /// be empty.
    /// </summary>
    private static string ChooseTable(string table) =>
        $"Look at the rows of both, and choose the table that stays. At the sites of the other one, run 'raftctl table "
        + $"unshare {table}', and then drop it, or share and join it again. The owner of the table that stays may "
        + "have to add those sites again";

    // The command or request that shares the local table in the same way as the other site does.
    private static string HowToShare(string table, TableDefinition remote, string remoteSite)
    {
        var rule = remote.Conflicts.Name();
        // Advise the HTTP request where the command won't do. It has no option for the merge rules of columns, whose
        // default is "newest". And this message can't quote a home's key prefix for the shell.
        var hasColumnRules = MergeDefinition.RulesOf(remote).Values.Any(static column => column != ColumnRule.Newest);
        if (hasColumnRules || !remote.Homes.All(static home => IsSafeInShell(home.Prefix)))
        {
            // SharingChange rejects sharing a table that already has rows with sums, unless this site is the first of
            // its sites (the table's owner). That keeps two sites' sums from being added up by accident.
            return $"PUT its definition, which has the rule {rule}, to /v1/tables/{table}"
                + (MergeDefinition.HasSums(remote) ? " with this site first in sites" : "");
        }

        // For example " eu/=paris us/=boston". The empty prefix covers all keys, and is written as the site alone.
        var homes = string.Concat(
            remote.Homes.Select(static home =>
                home.Prefix.Length == 0 ? $" {home.Site}" : $" {home.Prefix}={home.Site}"
            )
        );
        return $"run 'raftctl table share {table} --with {remoteSite} --conflicts "
            + $"{rule}{(homes.Length > 0 ? " --home" : "")}{homes}'";
    }

    private static bool IsSafeInShell(string prefix) =>
        prefix.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '/' or '_' or '.' or ':');
}
