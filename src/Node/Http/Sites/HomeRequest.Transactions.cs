using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Sites;

/// <content>Transactions and batches whose rows all have one other home.</content>
internal sealed partial class HomeRequest
{
    /// <summary>The request that takes transactions to their home; null when this cluster answers.</summary>
    public static HomeRequest? Of(Call call, IEnumerable<TransactionInput> transactions) =>
        RequestRouter.HomeOf(call, transactions) is var (site, table) ? new HomeRequest(call, site, [], table) : null;

    /// <summary>Has the home do the transactions, and answers when their writes are here.</summary>
    public async ValueTask TransactAsync(byte[] sent)
    {
        using var deadline = call.StartDeadline();
        var (answer, failure) = await SendAsync(call.Method, Target(), sent, match: null, deadline);
        using (answer)
        {
            await (answer is null ? call.RefuseAsync(failure!) : answer.StatusCode == HttpStatusCode.OK ? ShowTransactedAsync(answer, deadline) : RelayAsync(answer));
        }
    }

    /// <summary>An answer, its items and their results, each with the revision that it has or stands under.</summary>
    private static IEnumerable<(JsonObject Part, long Revision)> PartsOf(JsonObject part, long revision)
    {
        revision = (long?)part["revision"] ?? revision;
        return ((part["items"] ?? part["results"])?.AsArray() ?? []).SelectMany(inner => PartsOf(inner!.AsObject(), revision)).Append((part, revision));
    }

    private async ValueTask ShowTransactedAsync(HttpResponseMessage answer, Deadline deadline)
    {
        var body = JsonNode.Parse(await answer.Content.ReadAsByteArrayAsync(call.Aborted))!.AsObject();
        var parts = PartsOf(body, 0).ToList();
        var written = parts.Max(static one => one.Part.ContainsKey("version") || (bool?)one.Part["deleted"] == true ? one.Revision : 0);
        if ((written == 0 ? call.Api.Store.Applied.Revision : await Here.ArriveAsync(written, deadline)) is not { } arrived)
        {
            await call.RefuseAsync(Here.NotArrived());
            return;
        }

        foreach (var (part, _) in parts.Where(static one => one.Part.ContainsKey("revision")))
        {
            part["revision"] = arrived;
            part.Remove("lease");
        }

        call.SetHeaders(StatusCodes.Status200OK, arrived);
        call.Response.ContentType = "application/json";
        await call.EndAsync(Encoding.UTF8.GetBytes(body.ToJsonString()));
    }
}
