using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>A restored site resumes its links only if an operator says that it replaces the site.</summary>
public sealed class RestoredSiteTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Restore_and_recovery_name_the_missing_step_or_record_the_choice()
    {
        await using var us = await StartAsync("us");
        await using var eu = await StartAsync("eu");
        await LinkAsync(us, eu);
        var backup = Path.Combine(_folder.Path, "us.raftbackup");
        var bytes = await us.Http.GetByteArrayAsync(new Uri("/v1/snapshot", UriKind.Relative), Cancellation);
        await File.WriteAllBytesAsync(backup, bytes, Cancellation);
        var (copy, site) = (_folder.Sub("copy"), _folder.Sub("site"));
        string[] restore = ["restore", backup, "--node", "u1", "--data"];
        string[] recover = ["--i-accept-data-loss", "--data"];

        var restored = await RunAsync(BackupCommand.RunAsync, [.. restore, copy]);
        var replaced = await RunAsync(BackupCommand.RunAsync, [.. restore, site, "--replace-site", "--json"]);

        Assert.Contains("'raftctl site name us'", restored, StringComparison.Ordinal);
        Assert.Contains("""{"name":"us","connects":true}""", replaced, StringComparison.Ordinal);
        Assert.Equal((false, true), (IsConfirmed(copy), IsConfirmed(site)));

        await RunAsync(RecoverCommand.RunAsync, [.. recover, copy, "--replace-site"]);
        var recovered = await RunAsync(RecoverCommand.RunAsync, [.. recover, site]);

        Assert.Contains("'raftctl site name us'", recovered, StringComparison.Ordinal);
        Assert.Equal((true, false), (IsConfirmed(copy), IsConfirmed(site)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Links_of_a_restored_site_wait_unless_it_is_a_replacement(bool isReplacement)
    {
        await using var eu = await StartAsync("eu");
        SiteReplacement.Confirm(_folder.Path, isReplacement ? TestNode.ClusterId : 1);
        var link = new SiteRow(Urls: [eu.Self.Url], Position: 0, Copied: [])
        {
            Name = "eu",
            IsSuspended = isReplacement,
        };
        var rows = Transaction.Of([OwnSite.For("us", cluster: 1, known: null).ToPut(), link.ToPut()]);
        await using var us = await TestNode.LeaderAsync(
            options => options with { Site = "us", Data = _folder.Path },
            prepare: site => site.Consensus.Apply(EntryCodec.EncodeTransaction(rows))
        );

        await us.WhenRowsAsync("the site has its new id", () => OwnOf(us).Cluster == TestNode.ClusterId);

        using var view = us.Store.Read();
        Assert.Equal(!isReplacement, SiteRow.Read(view, "eu")!.IsSuspended);
    }

    private static bool IsConfirmed(string data)
    {
        var identity = JsonElement.Parse(File.ReadAllText(Path.Combine(data, "identity.json")));
        var id = identity.GetProperty("clusterId").GetString()!;
        return SiteReplacement.IsConfirmed(data, ulong.Parse(id, NumberStyles.HexNumber, CultureInfo.InvariantCulture));
    }

    private static async Task<string> RunAsync(Func<string[], TextWriter, TextWriter, Task<int>> run, string[] words)
    {
        using var output = new StringWriter();
        Assert.True(await run(words, output, output) == 0, output.ToString());
        return output.ToString();
    }
}
