using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class UndoCommandTests
{
    [Theory]
    [InlineData("--to-time 2999-01-01T00:00:00Z", "is in the future")]
    [InlineData("--to-time 2999-01-01T00:00:00Z --archive backups", "is in the future")]
    [InlineData("--to-revision 1 --identity key.txt", "--identity needs --archive")]
    [InlineData("--to-revision 1 --history h", "--history needs --archive")]
    [InlineData("--to-revision 1 --scratch here", "--scratch needs --archive")]
    public async Task Option_that_can_have_no_effect_is_refused(string options, string error)
    {
        var prompt = new Prompt { Endpoints = $"http://127.0.0.1:{FreePorts.Find(1)[0]}" };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(["undo", "--table", "t", .. options.Split(' ')]));

        Assert.Contains(error, prompt.Error, StringComparison.Ordinal);
    }
}
