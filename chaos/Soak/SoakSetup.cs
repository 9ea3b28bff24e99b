using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Soak;

/// <summary>Sets nodes up as in production: unprivileged, with TLS, tokens, the profile and an archive.</summary>
internal sealed class SoakSetup(
    string folder,
    Credentials credentials,
    TimeSpan time,
    string site = SoakSetup.FirstSite
)
{
    public const string FirstSite = "eu";

    /// <summary>Also how long history is kept, so that both backups and history expire many times in a run.</summary>
    public static readonly TimeSpan BackupInterval = TimeSpan.FromMinutes(5);

    /// <summary>Debian gives this id to no account, so no other process can change the files that root uses.</summary>
    private const string User = "65533";

    /// <summary>Unlike setpriv, this works although the preloaded library has started a thread.</summary>
    private static readonly string[] _dropRoot = ["unshare", "--setgid", User, "--setuid", User];

    public string SiteTokens => Path.Combine(folder, "site-tokens");

    public string Archive => Path.Combine(folder, "archive");

    /// <summary>Nodes get the heap of a container of 512 MiB, so that their caches fill within the run.</summary>
    public IReadOnlyList<string> Launcher =>
        [
            "/usr/bin/env",
            $"HOME={folder}",
            "DOTNET_GCHeapHardLimit=0x18000000",
            .. Environment.IsPrivilegedProcess ? _dropRoot : [],
        ];

    /// <summary>Runs clients with a created token, because applications have one, and it can be revoked.</summary>
    public static async Task AsApplicationAsync(NodeProcess node, Func<Task> start)
    {
        using var connection = new HttpConnection(node.Http);
        var answer = await connection.SendAsync(
            "PUT",
            "/v1/tokens/soak",
            """{"role":"admin"}""",
            ("Content-Type", "application/json")
        );
        using var json = JsonDocument.Parse(
            answer.Status == 201 ? answer.Body : throw new HarnessException($"no token was created: {answer.Text}")
        );
        HttpConnection.Token.Value = json.RootElement.GetProperty("token").GetString();
        await start();
    }

    /// <summary>The setup of another site, with the same CA and the same administrators' token.</summary>
    public SoakSetup Beside(string otherFolder, string name) => new(otherFolder, credentials, time, name);

    public IReadOnlyList<string> OptionsOf(string node, bool isReplica)
    {
        var interval = $"{BackupInterval.TotalSeconds}s";
        string[] archive =
        [
            "--backup-folder",
            Archive,
            "--backup-every",
            interval,
            "--backup-keep=2",
            "--archive-every=5s",
        ];
        return
        [
            "--profile=production",
            $"--keep-history={interval}",
            $"--site={site}",
            $"--site-tokens={SiteTokens}",
            // In a full run, the site then drops tombstones about once a minute, and not once an hour.
            $"--site-backlog={Math.Max(600, 2 * (int)time.TotalSeconds)}s",
            .. credentials.Issue(node, Path.Combine(folder, $"{node}-secrets")),
            .. isReplica ? [] : archive,
        ];
    }

    /// <summary>Gives the run's directory, with the mounted disks and the keys, to the nodes' user alone.</summary>
    public async Task HandOverAsync()
    {
        await File.WriteAllTextAsync(SiteTokens, "");
        await Tool.RunAsync("chmod", "-R", "go-rwx", folder);
        if (Environment.IsPrivilegedProcess)
        {
            await Tool.RunAsync("chown", "-RH", $"{User}:{User}", folder);
        }
    }
}
