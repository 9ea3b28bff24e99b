using System.Text.Json;
using RaftCluster.Node.Api;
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
        : SiteListing.RunAsync(call);

    public static ValueTask ShowAsync(Call call, Result.SitesListed listed)
    {
        var (revision, own, sites, unlinked, open, lost) = listed;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", own?.Name);
            json.WriteString("lineage", own is null ? null : SiteIds.Text(own.Lineage));
            json.WriteString("version", Product.Version);
            json.WriteNumber("conflicts", open);
            json.WriteNumber("lost", lost);
            json.WriteNumber("backlogLimitMs", (long)call.Api.Options.SiteBacklog.TotalMilliseconds);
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
