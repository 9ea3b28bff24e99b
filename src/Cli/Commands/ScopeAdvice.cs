using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Warns about lock guards and token limits that probably match no row. A token's limit starts with a table name and a
/// guard does not, so users confuse the two. Either form may be intended, so neither is rejected.
/// </summary>
internal static class ScopeAdvice
{
    // Advice must not hold up the command, so its lookups time out quickly.
    private static readonly ReadOptions _brief = new()
    {
        Consistency = Consistency.Session,
        Patience = TimeSpan.FromSeconds(2),
    };

    internal static async Task OfGuardsAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<LockGuard> guards
    )
    {
        foreach (var (table, prefix) in guards.Select(static guard => (guard.Table, guard.Prefix)))
        {
            var (first, rest) = prefix.Split('/', 2) is [var left, var right] ? (left, right) : (prefix, "");
            var literal = $"--guard '{prefix}' guards the keys of {table} that begin with '{prefix}'";
            if (table != "kv" && await IsTableAsync(context, client, table) is false)
            {
                await WarnAsync(context, $"{literal}, and there is no table '{table}' yet.");
            }
            else if (prefix.Contains(',', StringComparison.Ordinal) || prefix.Contains("/ ", StringComparison.Ordinal))
            {
                await WarnAsync(context, $"{literal}. It is not a list: repeat --guard for each prefix.");
            }
            else if (first == table || await IsTableAsync(context, client, first) is true)
            {
                // The prefix starts with a table's name, as in --guard 'orders/7', which probably meant that table.
                await WarnAsync(
                    context,
                    $"{literal}. For rows of the table {first}, write --guard-table {first} --guard '{rest}'."
                );
            }
        }
    }

    internal static async Task OfLimitsAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<string> limits
    )
    {
        foreach (var limit in limits)
        {
            var table = limit.Split('/')[0];
            if (await IsTableAsync(context, client, table) is false)
            {
                await WarnAsync(
                    context,
                    $"--on '{limit}' names the table '{table}', which does not exist yet. "
                        + $"For keys of kv, write --on 'kv/{limit}'."
                );
            }
        }
    }

    /// <summary>Warns if the cluster serves callers without a token, so that a new token protects nothing.</summary>
    internal static async Task OfOpenClusterAsync(CommandContext context, RaftClusterClient client)
    {
        using var brief = new CancellationTokenSource(_brief.Patience!.Value, context.Terminal.Time);
        try
        {
            if (await client.WhoAmIAsync(brief.Token) is { Name: "" })
            {
                await WarnAsync(
                    context,
                    "this cluster requires no token. To require one, start every node with --admin-token-file."
                );
            }
        }
        catch (Exception failed) when (failed is RaftClusterException or OperationCanceledException)
        {
            // The token is made, so the command must not fail for this advice.
        }
    }

    /// <summary>Whether a table exists; null if that is unknown, or the name can't be a user's table.</summary>
    private static async Task<bool?> IsTableAsync(CommandContext context, RaftClusterClient client, string name)
    {
        if (name is not [var first, ..] || !(char.IsAsciiLetter(first) || first == '_'))
        {
            return null;
        }

        try
        {
            return name == "kv" || await client.Tables.GetAsync(name, _brief, context.Cancellation) is not null;
        }
        catch (Exception unknown) when (unknown is RaftClusterException or ArgumentException)
        {
            // A limited token may not read this. The command itself reports an unreachable cluster.
            return null;
        }
    }

    private static Task WarnAsync(CommandContext context, string advice) =>
        context.Terminal.Error.WriteLineAsync($"raftctl: {RowText.Printable(advice)}");
}
