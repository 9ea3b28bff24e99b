using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Tells an operator what a change of a shared table has left to do. The change is applied by then, so a failed request
/// here only costs its notice.
/// </summary>
internal sealed class SharingNotices(CommandContext context, RaftClusterClient client, string table)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(5);

    /// <summary>Names the table's indexes and subscriptions, which no link carries.</summary>
    public Task OfLocalObjectsAsync() =>
        SayAsync(async () =>
        {
            var stop = context.Cancellation;
            if (await client.Tables.GetAsync(table, cancellation: stop) is not { Sites: not null } found)
            {
                return null;
            }

            var indexes = found.Columns is null ? [] : await client.Table(table).Indexes.ListAsync(cancellation: stop);
            string[] names =
            [
                .. indexes.Select(static index => $"the index {index.Name}"),
                .. (await client.Subscriptions.ListAsync(stop))
                    .Where(one =>
                        (one.Definition.Table ?? table) == table && one.Definition.Origin != SubscriptionOrigin.Any
                    )
                    .Select(static one => $"the subscription {one.Name}"),
            ];
            return names.Length == 0
                ? null
                : $"each site of {table} needs its own copy of {string.Join(", ", names)}: at the others, run "
                    + $"'raftctl site check {(await client.Sites.ListAsync(stop)).Name} --create'";
        });

    /// <summary>Waits briefly until a new home has confirmed its move, because only this site can tell it.</summary>
    public Task OfUnconfirmedMoveAsync(string home) =>
        SayAsync(async () =>
        {
            var poller = new Poller(context, _poll, _maxWait);
            while (true)
            {
                var age = poller.Elapsed;
                var site = (await client.Sites.ListAsync(context.Cancellation)).Items.FirstOrDefault(one =>
                    one.Name == home
                );
                if (site is null or { Backlog: 0 } || site.BacklogMs < (long)age.TotalMilliseconds)
                {
                    return null;
                }

                if (site.Waits is not null || !await poller.NextAsync())
                {
                    return $"{home} has not confirmed the move yet: keep this site running until it has";
                }
            }
        });

    private async Task SayAsync(Func<Task<string?>> find)
    {
        try
        {
            if (!context.Json && await find() is { } notice)
            {
                await context.Terminal.Error.WriteLineAsync(RowText.Printable($"raftctl: {notice}"));
            }
        }
        catch (RaftClusterException)
        {
            // A token with fewer rights may not read some of these lists.
        }
    }
}
