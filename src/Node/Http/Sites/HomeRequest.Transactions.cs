using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Sites;

/// <content>Transactions and batches whose rows all have one other home.</content>
internal sealed partial class HomeRequest
{
    /// <summary>Finds the home to which a request's transactions go.</summary>
    /// <returns>Null when this cluster answers. It refuses those that write another site's rows.</returns>
    public static HomeRequest? Of(Call call, IEnumerable<TransactionInput> transactions)
    {
        if (!call.Api.Store.HasHomes || call.Terms.Site == SiteTerm.Here || !transactions.All(MeansTheSameThere))
        {
            return null;
        }

        using var rows = call.Api.Store.Read();
        var touched = transactions.SelectMany(static transaction => transaction.Touches()).ToList();
        var homes = touched.Select(row => HomeDefinition.SiteOf(call.Api.Definitions.Find(rows, row.Table, rows.Position.Revision)?.Definition.Homes ?? [], row.Start.Span));
        return homes.Distinct().Take(2).ToList() is [{ } home] && SiteRow.Read(rows, home) is { } other ? new HomeRequest(call, other, [], touched[0].Table) : null;
    }

    /// <summary>Has the home do the transactions, and answers when their writes are here.</summary>
    public async ValueTask TransactAsync(byte[] sent)
    {
        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        var (answer, failure) = await SendAsync(call.Method, Target(), sent, match: null, deadline);
        using (answer)
        {
            await (answer is null ? call.RefuseAsync(failure!) : answer.StatusCode == HttpStatusCode.OK ? ShowTransactedAsync(answer, deadline) : RelayAsync(answer));
        }
    }

    /// <summary>Revisions, versions and leases are each cluster's own, in conditions and in rows that are read.</summary>
    private static bool MeansTheSameThere(TransactionInput transaction) =>
        !transaction.OnlyReads
        && !transaction.Leases().Any()
        && transaction.If.All(static condition => !condition.IsOfHistory)
        && transaction.Then.Concat(transaction.Else).All(static operation => operation.Head.Form.Effect == OperationEffect.WritesRow && !operation.MakesKey);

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
        if ((written == 0 ? call.Api.Store.Applied.Revision : await ArriveAsync(written, deadline)) is not { } arrived)
        {
            await call.RefuseAsync(NotArrived());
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
