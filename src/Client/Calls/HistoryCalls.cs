using System.Net;
using System.Runtime.CompilerServices;

namespace RaftCluster.Client;

/// <summary>Reads the history of the rows of one table, which may be <c>kv</c>.</summary>
internal sealed class HistoryCalls(string table, Dispatcher dispatcher, Requests requests)
{
    internal async IAsyncEnumerable<HistoryItem> ListAsync(
        string key,
        ReadOptions? options,
        [EnumeratorCancellation] CancellationToken cancellation
    )
    {
        var read = options ?? ReadOptions.Default;
        var owner = dispatcher.GetOwner();
        do
        {
            var page = await ReadPageAsync(key, read, owner, cancellation);
            foreach (var item in page.Items)
            {
                yield return item;
            }

            read = read with { Revision = page.Next };
        } while (read.Revision is not null);
    }

    internal async Task<HistoryPage> ReadPageAsync(
        string key,
        ReadOptions? options,
        CallOwner? owner,
        CancellationToken cancellation
    )
    {
        options ??= ReadOptions.Default;
        var isKv = table == "kv";
        var target =
            $"/v1/tables/{KeyPath.Encode(table)}/history/{KeyPath.Encode(key, isOpaque: isKv)}"
            + (options.Revision is { } at ? FormattableString.Invariant($"?rev={at}") : "");
        var call = requests.Read(isKv ? "kv.history" : "rows.history", target, options, ofRows: true);
        var response = await dispatcher.SendAsync(call with { Owner = owner }, cancellation);

        // An empty history is a 200, so the table is missing, or the node's release has no such endpoint.
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }

        var body = Requests.Body(response, ClientJson.Default.HistoryBody);
        var items = Array.ConvertAll(body.Items ?? [], item => item.ToItem(response.Body));
        return new HistoryPage(body.Revision, items, body.Next, body.OldestRevision, response.Headers.Source);
    }
}
