using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Stored rows and pages name a site's first id <c>lineage</c>.</summary>
public sealed class SiteJsonTests
{
    [Fact]
    public void Own_site_keeps_the_names_of_its_members()
    {
        const string Stored =
            """{"name":"eu","id":"0000000000000001","lineage":"0000000000000002","cluster":"0000000000000003","format":4}""";

        var site = JsonSerializer.Deserialize(Stored, OwnSiteJson.Default.OwnSite)!;

        Assert.Equal(new OwnSite("eu", Id: 1, FirstId: 2, Cluster: 3, Format: 4), site);
        Assert.Equal(Stored, JsonSerializer.Serialize(site, OwnSiteJson.Default.OwnSite));
    }

    [Fact]
    public void Other_site_and_relayed_positions_keep_the_name_lineage()
    {
        var site = new SiteRow([], Position: 0, [], FirstId: 2) { Relayed = [new(FirstId: 5, Id: 6, 7, 8)] };

        var json = JsonSerializer.SerializeToElement(site, SiteJson.Default.SiteRow);

        Assert.Equal("0000000000000002", json.GetProperty("lineage").GetString());
        Assert.Equal("0000000000000005", json.GetProperty("relayed")[0].GetProperty("lineage").GetString());
    }
}
