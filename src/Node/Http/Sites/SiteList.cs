using System.Text.Json;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Sites;

namespace RaftCluster.Node.Http.Sites;

/// <summary><c>GET /v1/sites</c>: the other sites, and how far each has been heard, which the leader knows.</summary>
internal static class SiteList
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call) => call.Query.RefuseRest() is { } problem
        ? call.RefuseAsync(problem)
        : LeaderCalls.AnswerAsync(call, static async (call, cancellation) =>
        {
            if (call.Api.Consensus.Leadership.Role != Role.Leader)
            {
                return false;
            }

            _ = call.Api.Sites!.IsNamed || await call.Api.Sites.WaitForNameAsync(cancellation);
            await ShowAsync(call);
            return true;
        });

    private static ValueTask ShowAsync(Call call)
    {
        using var rows = call.Api.Store.Read();
        var (own, sites, conflicts) = (OwnSite.Read(rows), call.Api.Sites!.Survey(rows), call.Api.Store.Conflicts);
        var unlinked = SharedChanges.Tables(rows, call.Api.Definitions).SelectMany(static table => table.Definition.Sites).Distinct()
            .Where(name => name != own?.Name && sites.TrueForAll(site => site.Row.Name != name)).ToList();
        call.SetHeaders(StatusCodes.Status200OK, rows.Position.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", own?.Name);
            json.WriteString("lineage", own is null ? null : SiteIds.Text(own.Lineage));
            json.WriteString("version", Product.Version);
            json.WriteNumber("conflicts", conflicts.Open);
            json.WriteNumber("lost", conflicts.Lost.Values.Sum());
            json.WriteNumber("backlogLimitMs", (long)call.Api.Sites.BacklogLimit.TotalMilliseconds);
            Write(json, "unlinked", unlinked);
            json.WriteStartArray("items");
            sites.ForEach(site => Write(json, site, call.Api.Time));
            json.WriteEndArray();
        });
    }

    private static void Write(Utf8JsonWriter json, SiteStatus site, TimeProvider time)
    {
        var (row, link, backlog, tables) = site;
        json.WriteStartObject();
        json.WriteString("name", row.Name);
        Write(json, "urls", row.Urls.Select(static url => Addresses.Show(url)));
        Write(json, "tables", tables);
        json.WriteString("id", row.Id == 0 ? null : SiteIds.Text(row.Id));
        json.WriteString("lineage", row.Id == 0 ? null : SiteIds.Text(row.Lineage));
        if (link is { Heard: { } heard, ClockOffset: { } offset })
        {
            json.WriteNumber("heardMsAgo", (long)time.GetElapsedTime(heard).TotalMilliseconds);
            json.WriteNumber("clockOffsetMs", (long)offset.TotalMilliseconds);
            json.WriteString("version", link.Version);
        }

        json.WriteNumber("behind", link.Behind);
        json.WriteNumber("lagMs", (long)link.Lag(time).TotalMilliseconds);
        json.WriteNumber("backlog", backlog.Revisions);
        json.WriteNumber("backlogMs", (long)backlog.Age.TotalMilliseconds);
        json.WriteString("copying", link.Copying);
        json.WriteString("waits", link.Fault?.Message);
        json.WriteString("reason", link.Fault is null ? null : LinkFault.NameOf(link.Fault.Reason));
        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, string name, IEnumerable<string> texts)
    {
        json.WriteStartArray(name);
        foreach (var text in texts)
        {
            json.WriteStringValue(text);
        }

        json.WriteEndArray();
    }
}
