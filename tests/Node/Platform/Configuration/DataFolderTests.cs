using System.Net;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Platform.Configuration;

public sealed class DataFolderTests : IDisposable
{
    private const string Remedy = "Put the file back, or see docs/operate/damage.md";

    private readonly TemporaryFolder _temporary = new();

    private string Data => Path.Combine(_temporary.Path, "made", "deep");

    public void Dispose() => _temporary.Dispose();

    [Fact]
    public void Folder_is_made_and_opens_again_for_its_own_node()
    {
        Assert.Null(DataFolder.Open(Data, out var made));
        Assert.True(made!.IsNew);
        Assert.Null(made.Claim(Identity(), SpecifiedOptions.All));
        Assert.Equal(Identity().Node, made.Identity.Node);
        Assert.Null(made.CheckWritable());
        made.Dispose();

        Assert.Null(DataFolder.Open(Data, out var again));
        Assert.False(again!.IsNew);
        Assert.Null(again.Claim(Identity(), SpecifiedOptions.All));
        again.Dispose();
    }

    [Fact]
    public void Others_can_not_enter_it_and_the_group_of_a_folder_that_was_there_can()
    {
        if (OperatingSystem.IsWindows())
        {
            return; // Windows has other rights.
        }

        Open(Identity());
        Assert.Equal("700", Convert.ToString((int)File.GetUnixFileMode(Data), 8));

        File.SetUnixFileMode(Data, (UnixFileMode)Convert.ToInt32("755", 8));
        Assert.Null(DataFolder.Open(Data, out var again));
        using (again)
        {
            Assert.Equal(("750", false), (Convert.ToString((int)File.GetUnixFileMode(Data), 8), again!.IsOpenToOthers));
        }

        // A folder with something else in it is not a node's alone.
        File.SetUnixFileMode(_temporary.Path, (UnixFileMode)Convert.ToInt32("755", 8));
        Assert.Null(DataFolder.Open(_temporary.Path, out var shared));
        shared!.Dispose();
        Assert.Equal("755", Convert.ToString((int)File.GetUnixFileMode(_temporary.Path), 8));

        // The root of a new disk is empty, although it has lost+found.
        var disk = Directory.CreateDirectory(Path.Combine(_temporary.Path, "disk", "lost+found")).Parent!.FullName;
        File.SetUnixFileMode(disk, (UnixFileMode)Convert.ToInt32("755", 8));
        Assert.Null(DataFolder.Open(disk, out var mounted));
        mounted!.Dispose();
        Assert.Equal("750", Convert.ToString((int)File.GetUnixFileMode(disk), 8));
    }

    [Fact]
    public void The_identity_is_written_as_ever()
    {
        Open(Identity());

        Assert.Equal(
            """
            {
              "format": 1,
              "cluster": "c",
              "clusterId": "000000000000004d",
              "epoch": 1,
              "node": "n1",
              "http": "http://127.0.0.1:1",
              "peer": "127.0.0.1:2",
              "members": [
                "n1=http://127.0.0.1:1/127.0.0.1:2"
              ],
              "checksum": "2dc50cc9a34a6a97"
            }
            """,
            File.ReadAllText(Path.Combine(Data, "identity.json"))
        );
        Assert.Equal(
            ["identity.json", "lock"],
            Directory.GetFiles(Data).Select(Path.GetFileName).Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void A_second_process_is_rejected_and_told_who_holds_it()
    {
        Assert.Null(DataFolder.Open(Data, out var held));
        using (held)
        {
            Assert.Null(held!.Claim(Identity(), SpecifiedOptions.All));
            AssertRefused($"is in use by process {Environment.ProcessId}", Identity());
        }
    }

    public static TheoryData<string, string> Conflicts =>
        new()
        {
            { "cluster", "belongs to cluster 'c', not to 'd'" },
            { "node", "belongs to node 'n1', not to 'n2'" },
            { "id", "belongs to cluster 000000000000004d, not to 000000000000004e" },
        };

    [Theory]
    [MemberData(nameof(Conflicts))]
    public void A_folder_of_another_is_rejected_by_name_and_stays_as_it_was(string what, string refusal)
    {
        Open(Identity());
        var before = File.ReadAllText(Path.Combine(Data, "identity.json"));

        AssertRefused(
            refusal,
            what switch
            {
                "cluster" => Identity() with { Cluster = "d" },
                "node" => Identity() with { Node = "n2" },
                _ => Identity() with { ClusterId = "000000000000004e" },
            }
        );
        Assert.Equal(before, File.ReadAllText(Path.Combine(Data, "identity.json")));
    }

    [Fact]
    public void Unstated_options_come_from_the_folder_and_addresses_may_change()
    {
        Open(Identity());
        Assert.Null(DataFolder.Open(Data, out var folder));
        using (folder)
        {
            var other = Identity() with
            {
                Cluster = "d",
                ClusterId = "000000000000004e",
                Http = "http://127.0.0.1:9",
                Peer = "127.0.0.1:9",
                Members = ["x"],
            };
            Assert.Null(
                folder!.Claim(other, new SpecifiedOptions(Cluster: false, ClusterId: false, Http: true, Peer: true))
            );
            Assert.Equal(Identity().Cluster, folder.Identity.Cluster);
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("{\"format\":1")]
    [InlineData("null")]
    public void A_damaged_identity_is_rejected(string json)
    {
        Open(Identity());
        File.WriteAllText(Path.Combine(Data, "identity.json"), json);

        AssertRefused($"has a corrupt identity.json. {Remedy}", Identity());
    }

    [Fact]
    public void No_flipped_bit_gives_another_identity()
    {
        var valid = Identity().ToJson();
        for (var bit = 0; bit < valid.Length * 8; bit++)
        {
            byte[] flipped = [.. valid];
            flipped[bit / 8] ^= (byte)(1 << (bit % 8));

            Assert.Equal(valid, NodeIdentity.Read(flipped)?.ToJson() ?? valid);
        }
    }

    [Fact]
    public void Identity_of_an_earlier_release_gets_a_checksum()
    {
        Open(Identity());
        var file = Path.Combine(Data, "identity.json");
        var valid = File.ReadAllText(file);
        File.WriteAllText(file, valid[..valid.LastIndexOf(',')] + "\n}");
        Assert.Null(DataFolder.Open(Data, out var folder));
        using (folder)
        {
            Assert.Null(folder!.Claim(Identity(), SpecifiedOptions.All));
            Assert.False(folder.RestoreIdentity());
        }

        Assert.Equal(valid, File.ReadAllText(file));
        File.WriteAllText(file, valid.Replace("04d", "04e", StringComparison.Ordinal));
        AssertRefused($"has a corrupt identity.json. {Remedy}", Identity());
    }

    [Fact]
    public void A_newer_format_is_rejected()
    {
        Open(Identity() with { Format = 2 });

        AssertRefused("has format 2; this version reads 1", Identity());
    }

    [Fact]
    public void A_log_without_an_identity_is_rejected()
    {
        Directory.CreateDirectory(Path.Combine(Data, "log"));

        AssertRefused($"holds a log but no identity.json: its owner is unknown. {Remedy}", Identity());
    }

    [Fact]
    public void A_folder_that_can_not_be_made_is_rejected_in_one_line()
    {
        var file = Path.Combine(_temporary.Path, "file");
        File.WriteAllText(file, "");

        var fault = DataFolder.Open(Path.Combine(file, "below"), out var folder);

        Assert.Null(folder);
        Assert.Equal(ExitCode.DataFolder, fault!.Code);
        Assert.DoesNotContain('\n', fault.Message);
        Assert.Contains("can't be used", fault.Message, StringComparison.Ordinal);
    }

    private void Open(NodeIdentity identity)
    {
        Assert.Null(DataFolder.Open(Data, out var folder));
        Assert.Null(folder!.Claim(identity, SpecifiedOptions.All));
        folder.Dispose();
    }

    private void AssertRefused(string why, NodeIdentity identity)
    {
        var fault = DataFolder.Open(Data, out var folder);
        using (folder)
        {
            fault ??= folder!.Claim(identity, SpecifiedOptions.All);
        }

        Assert.Equal(new StartFault(ExitCode.DataFolder, $"data directory {Data} {why}"), fault);
    }

    private static NodeIdentity Identity()
    {
        var member = new Member("n1", new Uri("http://127.0.0.1:1"), IPEndPoint.Parse("127.0.0.1:2"));
        return NodeIdentity.Of(
            new NodeOptions
            {
                Node = "n1",
                Data = "",
                Http = member.Url,
                Peer = member.Peer,
                Members = [member],
                Cluster = "c",
                ClusterId = 77,
            }
        ) with
        {
            LastStart = null,
        };
    }
}
