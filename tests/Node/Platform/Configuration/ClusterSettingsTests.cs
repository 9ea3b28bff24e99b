using System.IO.Hashing;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Platform.Configuration;

public sealed class ClusterSettingsTests
{
    [Theory]
    [InlineData("--replace-dead-voters 600s", "replace-dead-voters 10m", true)]
    [InlineData("--max-value 2048", "max-value 2KiB", true)]
    [InlineData("--webhook-allow b.example,a.example", "webhook-allow a.example,b.example", true)]
    [InlineData("--snapshot-rate 1MiB", "snapshot-rate 1MiB", false)]
    [InlineData("--idempotency-keep 1440m --priority 7 --log-level debug", "", false)]
    public void Only_a_difference_that_matters_changes_the_hash(string flags, string differs, bool matters)
    {
        var (usual, other) = (Read("--node n1 --data a"), Read($"--node n2 --data b {flags}"));

        var changed = ClusterSettings.Of(other).Except(ClusterSettings.Of(usual)).ToList();

        Assert.Equal(differs, string.Join(';', changed.Select(each => $"{each.Name} {each.Value}")));
        Assert.Equal(matters, changed.Exists(each => each.MustMatch));
        Assert.Equal(matters, ClusterSettings.HashOf(usual) != ClusterSettings.HashOf(other));
    }

    [Fact]
    public void Profile_changes_no_setting_and_keeps_its_hash_in_an_upgrade()
    {
        var production = Read("--node n1 --data a --profile production");

        Assert.Equal(ClusterSettings.Of(Read("--node n1 --data a")), ClusterSettings.Of(production));
        Assert.Equal(
            XxHash32.HashToUInt32(
                "max-write-work=5000\nprotect-columns=on\nstrict-addresses=on\nstrict-homes=on\nstrict-removal=on\n"u8
                    + "strict-revocation=on\nstrict-takeover=on\nunique-ids=on"u8
            ),
            ClusterSettings.HashOf(production)
        );
    }

    private static NodeOptions Read(string line) =>
        Assert
            .IsType<OptionsResult.Valid>(OptionReader.Read(line.Split(' '), new Dictionary<string, string>()))
            .Options;
}
