using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Platform.Configuration;

public sealed class OptionListTests
{
    [Theory]
    [InlineData("site-backlog", "7d")]
    [InlineData("keep-history", "24h")]
    [InlineData("keep-revisions", "all")]
    [InlineData("etcd-max-request", "1536KiB")]
    [InlineData("etcd-version", "3.5.24")]
    [InlineData("log-level", "info")]
    [InlineData("first-start", "all")]
    public void Help_has_the_default_as_it_would_be_specified(string name, string text) =>
        Assert.EndsWith(
            $"(default {text})",
            OptionList.Describe(OptionList.All.Single(option => option.Name == name)),
            StringComparison.Ordinal
        );
}
