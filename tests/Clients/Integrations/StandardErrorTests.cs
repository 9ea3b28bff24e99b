using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>Runs alone, because it redirects the standard error of the whole process.</summary>
[CollectionDefinition(nameof(StandardErrorTests), DisableParallelization = true)]
[Collection(nameof(StandardErrorTests))]
public sealed class StandardErrorTests : AccountTests
{
    [Fact]
    public async Task Client_without_a_logger_prints_an_erasure_once()
    {
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [Url], Patience = ClientOptions.Patience }
        );
        var accounts = client.Table("t", AccountJson.Default.Account);
        await StoreAsync("{'lines':[{'sku':'a','new':1},{'sku':'b','new':2}]}");
        await using var printed = new StringWriter();
        var original = Console.Error;
        Console.SetError(printed);
        try
        {
            await ChangeAsync(lines => [lines[0] with { Count = 3 }, lines[1]]);
            await ChangeAsync(lines => [lines[0], lines[1] with { Count = 3 }]);
        }
        finally
        {
            Console.SetError(original);
        }

        Assert.Single(
            printed.ToString().Split('\n'),
            static line => line.Contains("erases JSON fields", StringComparison.Ordinal)
        );

        Task ChangeAsync(Func<List<Line>, List<Line>> change) =>
            accounts.UpdateAsync("1", one => one! with { Lines = change(one.Lines) }, null, Cancellation);
    }
}
