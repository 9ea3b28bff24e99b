using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Sites;

/// <summary>Tells an operator what to do when a table here does not fit the one that another site shares.</summary>
internal static class ShareAdvice
{
    /// <summary>The table here is not shared.</summary>
    public static string OfUnshared(string table, TableDefinition theirs, string teller) =>
        $"it shares {table}, and the table {table} here is not shared: {Remedy(table, theirs, teller)} here to merge "
        + $"the two, or drop one of them";

    /// <summary>Both tables are shared, and their definitions differ.</summary>
    public static string OfDifferent(string table, TableDefinition mine, TableDefinition theirs, string teller) =>
        mine.Conflicts == theirs.Conflicts
        ? $"both sites have defined the table {table}, and the definitions differ: "
            + $"make them the same with PUT /v1/tables/{table}?force=true, or unshare it at one site"
        : $"it shares {table} with the rule {theirs.Conflicts.Name()}, and this site with {mine.Conflicts.Name()}: "
            + $"to follow it, run 'raftctl table unshare {table}', and then {Remedy(table, theirs, teller)}";

    private static string Remedy(string table, TableDefinition theirs, string teller)
    {
        var rule = theirs.Conflicts.Name();
        // No option states the rules of columns, and a shell would misread other beginnings of keys.
        if (MergeDefinition.RulesOf(theirs).Values.Any(static column => column != ColumnRule.Newest)
            || theirs.Homes.Any(
                static home => !home.Prefix.All(
                    static letter => char.IsAsciiLetterOrDigit(letter) || letter is '/' or '_' or '.' or ':')))
        {
            return $"PUT its definition, which has the rule {rule}, to /v1/tables/{table}";
        }

        var homes = string.Concat(
            theirs.Homes.Select(
                static home => home.Prefix.Length == 0 ? $" {home.Site}" : $" {home.Prefix}={home.Site}"));
        return $"run 'raftctl table share {table} --with {teller} --conflicts {rule}{(homes.Length > 0 ? " --home" : "")}{homes}'";
    }
}
