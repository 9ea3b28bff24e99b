using System.Diagnostics;
using System.Security.AccessControl;
using System.Security.Principal;
using RaftCluster.Cli;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Cli;

/// <summary>What differs between operating systems and file systems.</summary>
public sealed class PlatformTests : IDisposable
{
    private const string Strace = "/usr/bin/strace";
    private const string OnlyWindows = "needs Windows";

    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static string NodeDirectory => Path.Combine(Path.GetDirectoryName(UpRun.Program())!, "node");

    private static string NodeAssembly => Path.Combine(NodeDirectory, "raftcluster-node.dll");

    private string Backup => _folder.Sub("backup");

    private string Data => _folder.Sub("ada's $data");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Exec_keeps_quotes_and_text_that_is_not_ascii()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{},"conflicts":"record"}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"city":"Oslo"}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"city":"Rome"}""");
        var file = _folder.Sub("ada's city");
        await File.WriteAllTextAsync(file, """{"city":"Tromsø"}""", Cancellation);
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString(), Time = new(jumps: false) };
        var command = $"{(OperatingSystem.IsWindows() ? "type" : "cat")} \"{file}\"";

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("conflict", "watch", "t", "--once", "--exec", command));

        Assert.Equal("""{"city":"Tromsø"}""", (await node.GetAsync("/v1/tables/t/rows/a")).Text);
    }

    [Fact]
    public async Task Command_under_a_lock_exits_with_a_killed_raftctl()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), OnlyWindows);
        await using var node = await TestNode.LeaderAsync();

        // This shell waits for input, and keeps the output open for as long as it runs.
        using var raftctl = Tool.Start(
            "dotnet",
            [UpRun.Program(), "-e", $"{node.Self.Url}", "lock", "a", "--ttl", "1h", "--", "cmd", "/k", "echo", "runs"]
        );
        using var input = raftctl.StandardInput;
        Assert.Equal("runs", await raftctl.StandardOutput.ReadLineAsync(Cancellation));

        raftctl.Kill();

        var output = raftctl.StandardOutput.ReadToEndAsync(Cancellation);
        await Eventually.HoldsAsync("the command exits", () => output.IsCompleted);
    }

    [Fact]
    public void File_is_replaced_once_its_reader_has_closed_it()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), OnlyWindows);
        File.WriteAllText(Data, "old");
        using var reader = File.OpenRead(Data);
        var thread = Thread.CurrentThread;

        AppDomain.CurrentDomain.FirstChanceException += CloseAfterFailure;
        try
        {
            SmallFile.Replace(LocalDisk.Instance, Data, "new"u8);
        }
        finally
        {
            AppDomain.CurrentDomain.FirstChanceException -= CloseAfterFailure;
        }

        Assert.Equal("new", File.ReadAllText(Data));

        void CloseAfterFailure(object? sender, EventArgs failure)
        {
            if (Thread.CurrentThread == thread)
            {
                reader.Dispose();
            }
        }
    }

    [Fact]
    public async Task Data_directory_may_have_the_prefix_of_long_paths()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), OnlyWindows);

        using var store = RowStore.Open(@"\\?\" + Data);
        store.Do(Entries.Put("a", "1"));

        Assert.Equal(1, store.Applied.Revision);
        Assert.True(new FolderVolume(@"\\?\" + Data).Read().Free > 0);
        await SaveAsync();
        await ExpectAsync(
            ExitCode.Ok,
            "kv 1",
            "dotnet",
            NodeAssembly,
            "backup",
            "verify",
            Backup,
            "--scratch",
            @"\\?\" + Data
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Data_directory_loses_its_rights_for_everyone(bool areInherited)
    {
        if (!OperatingSystem.IsWindows())
        {
            Assert.Skip(OnlyWindows);
            return;
        }

        Assert.SkipWhen(areInherited && Needs.IsWine, "Wine can't end the inheritance of an existing directory");
        var parent = new DirectorySecurity();
        using var user = WindowsIdentity.GetCurrent();
        parent.SetSecurityDescriptorSddlForm($"D:P(A;OICI;FA;;;{user.User})", AccessControlSections.Access);
        var path = parent.CreateDirectory(Data).CreateSubdirectory("n1").FullName;
        OtherUsers.Admit(areInherited ? Data : path);
        Assert.True(OtherUsers.HaveAccess(path));

        Assert.Null(DataFolder.Open(path, out var data));
        data!.Dispose();

        Assert.False(OtherUsers.HaveAccess(path));
    }

    [Fact]
    public async Task Backup_and_audit_log_do_not_inherit_rights_for_everyone()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), OnlyWindows);
        OtherUsers.Admit(_folder.Path);

        await SaveAsync();
        using var audit = new AuditFile(_folder.Sub("audit"), maxSize: 4);
        audit.Write("{}\n"u8);
        audit.Write("{}\n"u8);

        Assert.True(OtherUsers.HaveAccess(_folder.Path));
        Assert.DoesNotContain([Backup, audit.Path, audit.Path + ".1"], OtherUsers.HaveAccess);
    }

    [Fact]
    public void Data_directory_notices_another_one_in_its_place()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows can't move a directory with open files");
        Assert.Null(DataFolder.Open(Data, out var data));
        using var opened = data!;
        Assert.False(opened.IsDisplaced);

        Directory.Move(Data, Backup);
        Directory.CreateDirectory(Data);

        Assert.True(opened.IsDisplaced);
    }

    [Fact]
    public void Time_zone_that_the_error_suggests_exists()
    {
        var error = Assert.Throws<ArgumentException>(() => NamedTimeZone.Find("Nowhere")).Message;
        var suggested = error.Split(" or ")[1].Trim('\'', '.').Split('\'')[0];

        Assert.Equal(TimeSpan.FromHours(1), NamedTimeZone.Find(suggested).BaseUtcOffset);
    }

    [Fact]
    public async Task Node_writes_utf8_to_a_pipe()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), OnlyWindows);

        await ExpectAsync(
            ExitCode.DataFolder,
            "Tromsø-東京",
            "dotnet",
            NodeAssembly,
            "backup",
            "verify",
            "Tromsø-東京"
        );
    }

    [Fact, Long]
    public async Task Restore_quotes_the_path_in_the_command_that_it_prints()
    {
        await SaveAsync();
        var quoted = OperatingSystem.IsWindows() ? @"\ada''s $data" : @"/ada'\''s $data";

        await ExpectAsync(ExitCode.Ok, $"--data '{_folder.Path}{quoted}' --http", Restore(NodeAssembly));
    }

    [Fact, Long]
    public async Task Verify_without_a_writable_directory_names_scratch()
    {
        await SaveAsync();

        await ExpectAsync(
            ExitCode.Disk,
            "with --scratch",
            "dotnet",
            NodeAssembly,
            "backup",
            "verify",
            Backup,
            "--scratch",
            Backup
        );
    }

    [Fact, Long]
    public async Task Node_without_rocksdb_names_the_library()
    {
        await SaveAsync();
        foreach (var file in Directory.EnumerateFiles(NodeDirectory))
        {
            File.Copy(file, _folder.Sub(Path.GetFileName(file)));
        }

        const string error = "raftcluster-node: can't load RocksDB's library";
        var copy = _folder.Sub("raftcluster-node.dll");
        await ExpectAsync(ExitCode.Internal, error, Restore(copy));
        await ExpectAsync(ExitCode.Internal, error, "dotnet", copy, "--node", "n1", "--data", Data);
    }

    [Fact, NeedsRoot]
    public async Task Restore_by_a_user_without_a_name_reports_and_audits_the_uid()
    {
        string[] unnamed = ["unshare", "--map-user=54321"];
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "needs root on Linux");
        using var probe = Process.Start(unnamed[0], [.. unnamed[1..], "true"]);
        await probe.WaitForExitAsync(Cancellation);
        Assert.SkipUnless(probe.ExitCode == 0, "needs a user namespace");
        await SaveAsync();

        await ExpectAsync(ExitCode.Ok, "start it", [.. unnamed, .. Restore(NodeAssembly)]);

        var audit = await File.ReadAllTextAsync(Path.Combine(Data, "audit.jsonl"), Cancellation);
        Assert.Contains("\"user\":\"uid 54321\"", audit);
    }

    [Fact, Long]
    public async Task Data_directory_is_created_where_chmod_is_refused()
    {
        await SaveAsync();

        await ExpectAsync(ExitCode.Ok, "(INJECTED)", [.. Failing("/chmod", "EPERM", Data), .. Restore(NodeAssembly)]);
    }

    [Fact, Long]
    public async Task Backup_is_saved_where_a_directory_has_no_fsync()
    {
        await using var node = await TestNode.LeaderAsync();
        string[] save = ["dotnet", UpRun.Program(), "-e", $"{node.Self.Url}", "backup", "save", Backup, "--timeout=5m"];

        await ExpectAsync(ExitCodes.Ok, "(INJECTED)", [.. Failing("fsync", "EINVAL", _folder.Path), .. save]);
        File.Delete(Backup);
        await ExpectAsync(ExitCodes.Local, "(INJECTED)", [.. Failing("fsync", "EIO", _folder.Path), .. save]);
    }

    private static string[] Failing(string call, string error, string path)
    {
        Needs.UnixFile(Strace);
        return [Strace, "-f", "--seccomp-bpf", "-P", path, $"--trace={call}", $"--inject={call}:error={error}"];
    }

    private static async Task ExpectAsync(int code, string text, params string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        NodeProcess.RemoveInheritedOptions(start);
        using var process = ChildProcess.StartWithUtf8(start);
        var error = process.StandardError.ReadToEndAsync(Cancellation);
        var output = await process.StandardOutput.ReadToEndAsync(Cancellation) + await error;
        await process.WaitForExitAsync(Cancellation);
        Assert.True(
            process.ExitCode == code && output.Contains(text, StringComparison.Ordinal),
            $"exit code {process.ExitCode}: {output}"
        );
    }

    private string[] Restore(string node) =>
        ["dotnet", node, "backup", "restore", Backup, "--node", "n1", "--data", Data];

    private async Task SaveAsync()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("backup", "save", Backup));
    }
}
