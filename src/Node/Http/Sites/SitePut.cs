using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// <c>PUT /v1/sites/{name}</c>: <c>{"urls":["http://us1:8001"]}</c> says where another site is, <c>{"own":true}</c> that this cluster is
/// called so.
/// </summary>
/// <param name="name">The site.</param>
/// <param name="urls">The HTTP APIs of its nodes; none for this cluster's own name.</param>
internal sealed class SitePut(string name, ImmutableArray<Uri> urls) : Write
{
    private const int Longest = 64 << 10;
    private const int MostSites = 8;
    private const int MostUrls = 16;

    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var problem = SitePath.Read(call, out var name) ?? call.Query.RefuseRest();
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, Longest, JsonRequest.Types);
        }

        using (request)
        {
            ImmutableArray<Uri> urls = [];
            if (problem is null && Read(request!.Json, out urls) is { } fault)
            {
                problem = JsonRequest.Refuse(fault);
            }

            await (problem is not null ? call.RefuseAsync(problem) : Writes.AnswerAsync(call, new SitePut(name, urls), request!.Body));
        }
    }

    /// <inheritdoc/>
    public override Plan Prepare(Call call)
    {
        using var rows = call.Api.Store.Read();
        var (own, others) = SiteRow.ReadAll(rows);
        var known = others.FirstOrDefault(other => other.Name == name);
        if (urls.IsEmpty ? known is not null : own?.Name == name)
        {
            return Plan.Refuse(new Problem(ProblemCode.Conflict, urls.IsEmpty
                ? $"{name} is another site already; nothing was done"
                : $"{name} is this cluster's own name; nothing was done"));
        }

        if (urls.IsEmpty && own is not null && own.Name != name && (!others.IsEmpty || SharedChanges.Tables(rows, call.Api.Definitions).Any()))
        {
            return Plan.Refuse(new Problem(ProblemCode.Conflict, $"this site is known to others as {own.Name}: unshare its tables and remove them first; nothing was done"));
        }

        if (!urls.IsEmpty && known is null && others.Length >= MostSites - 1)
        {
            return Plan.Refuse(new Problem(ProblemCode.Conflict, $"at most {MostSites} sites are linked, this one among them; nothing was done"));
        }

        // The link may move its position meanwhile. To set it back does no harm: changes that come twice change nothing.
        var put = urls.IsEmpty
            ? OwnSite.For(name, call.Api.Options.ClusterId, own).ToPut()
            : ((known ?? new SiteRow(urls, 0, [])) with { Name = name, Urls = urls }).ToPut();
        return Plan.Propose(EntryCodec.EncodeTransactionOf(EntryFormats.OfLeaderless, Transaction.Of(put)));
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, Outcome outcome)
    {
        if (outcome is not Outcome.Transacted { Results: [OperationResult.Written written] } done)
        {
            throw new InvariantException($"no answer for {outcome}");
        }

        call.Api.Sites?.Wake();
        return RowAnswers.WrittenAsync(call, done.Revision, written.Version);
    }

    private static Fault? Read(JsonElement json, out ImmutableArray<Uri> urls)
    {
        urls = [];
        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() != 1)
        {
            return new Fault("", "is {\"urls\":[\"http://host:port\"]} for another site, or {\"own\":true}");
        }

        var member = json.EnumerateObject().First();
        if (member.Name == "own")
        {
            return member.Value.ValueKind == JsonValueKind.True ? null : new Fault("own", "is true");
        }

        if (member.Name != "urls" || member.Value.ValueKind != JsonValueKind.Array || member.Value.GetArrayLength() is 0 or > MostUrls)
        {
            return new Fault(member.Name, $"is no part of a site: urls is, a list of 1 to {MostUrls} addresses of its nodes");
        }

        var read = ImmutableArray.CreateBuilder<Uri>();
        foreach (var item in member.Value.EnumerateArray())
        {
            if (item.ValueKind != JsonValueKind.String
                || !Uri.TryCreate(item.GetString(), UriKind.Absolute, out var url)
                || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
                || url.PathAndQuery != "/"
                || url.UserInfo.Length > 0)
            {
                return new Fault(Places.Item("urls", read.Count), "is no address of a node: http://host:port");
            }

            read.Add(url);
        }

        urls = read.ToImmutable();
        return null;
    }
}

/// <summary><c>DELETE /v1/sites/{name}</c>: nothing more comes from there. The tables stay as they are.</summary>
/// <param name="name">The site.</param>
internal sealed class SiteDelete(string name)
    : PlainWrite(EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Delete(SystemTables.Sites, Encoding.UTF8.GetBytes(name)), LocalSite.DropStaged(name))))
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call) => (SitePath.Read(call, out var name) ?? call.Query.RefuseRest()) is { } problem
        ? call.RefuseAsync(problem)
        : Writes.AnswerAsync(call, new SiteDelete(name), body: default);

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }, _] } done => RowAnswers.DeletedAsync(call, done.Revision),
        Outcome.Transacted absent => call.RefuseAsync(SitePath.Absent(name) with { Revision = absent.Revision }),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };
}
