using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Host;

/// <summary>
/// <c>--check</c>: runs the <see cref="StartChecks"/> on a data directory that is only inspected. It writes, locks and
/// binds nothing, so it works beside a running node.
/// </summary>
internal static class ConfigurationCheck
{
    /// <returns>The exit code with which a start would fail; otherwise 0, even after warnings.</returns>
    public static int Run(NodeOptions options, TextWriter output, TextWriter error, TimeProvider time)
    {
        var log = new WarningLog(error);
        options = options.Replica ? ReplicaDefaults.Preview(options) : options;
        DataFolder? folder = null;
        var fault =
            StartChecks.ReadFiles(ref options, time, log, out var backupStore)
            ?? DataFolder.Inspect(options.Data, out folder)
            ?? CheckPaths(options);
        backupStore?.Dispose();
        using (folder)
        {
            fault ??= folder is null ? SkipFolder(options, log) : CheckFolder(options, folder, log);
        }

        if (fault is not null)
        {
            error.Write(FailStop.LastLine(fault.Code, fault.Message));
            return fault.Code;
        }

        if (options.Security.Certificates is { } certificates)
        {
            _ = CertificateWatch.WarnOfExpiry(certificates.Chain, warnedDaysLeft: null, time, log);
        }

        output.WriteLine(
            log.Count switch
            {
                0 => "The configuration is valid.",
                1 => "The node would accept this configuration, with 1 warning.",
                _ => $"The node would accept this configuration, with {log.Count} warnings.",
            }
        );
        return ExitCode.Ok;
    }

    /// <summary>Finds what a start would learn only when it creates the data directory and the audit log.</summary>
    private static StartFault? CheckPaths(NodeOptions options)
    {
        var audit = options.AuditLog ?? Path.Combine(options.Data, AuditLog.FileName);
        var problem =
            FileAbove(options.Data) is { } above ? $"data directory {options.Data} can't be created: {above} is a file"
            : FileAbove(audit) is { } file ? $"the audit log {audit} can't be written: {file} is a file"
            : Directory.Exists(audit) ? $"the audit log {audit} can't be written: it is a directory"
            : null;
        return problem is null ? null : new StartFault(ExitCode.DataFolder, problem);

        static string? FileAbove(string path) =>
            Path.GetDirectoryName(Path.GetFullPath(path)) is not { } parent ? null
            : File.Exists(parent) ? parent
            : FileAbove(parent);
    }

    private static StartFault? CheckFolder(NodeOptions options, DataFolder folder, ILogger log)
    {
        if (
            (StartChecks.ApplyFirstStart(ref options, folder, log) ?? StartChecks.Claim(options, folder, log)) is
            { } fault
        )
        {
            return fault;
        }

        var members = folder.ReadMembers();
        // A node that has yet to join has no members to compare the options with.
        if (!folder.Identity.Members.IsEmpty)
        {
            options = StartChecks.WithIdentity(options, folder.Identity);
            var newest = members ?? ClusterConfiguration.Initial(options.Members);
            if (StartChecks.OptionsFault(newest, isBeingRebuilt: false, options, folder, log) is { } mismatch)
            {
                return mismatch;
            }
        }

        return StartChecks.ResolveAddresses(ref options, members, folder);
    }

    private static StartFault? SkipFolder(NodeOptions options, WarningLog log)
    {
        log.Add(
            $"the user {ProcessUser.Name} can't read the data directory {options.Data}, so the options were not compared "
                + "with it. Run the check as the node's user; if this is that user, the node will not start"
        );

        // Otherwise the node's address is the one in that directory.
        if (options.Specified.Http)
        {
            options.Security.Certificates?.SetSelf(options.Self);
        }

        return options.Specified is { Http: true, Peer: true } && ProtectionChecks.WhyNotBindable(options) is { } error
            ? new StartFault(ExitCode.Usage, error)
            : null;
    }

    /// <summary>Prints and counts the warnings, whatever <c>--log-level</c> says.</summary>
    private sealed class WarningLog(TextWriter error) : ILogger
    {
        public int Count { get; private set; }

        public void Add(string warning)
        {
            Count++;
            error.WriteLine($"raftcluster-node: warning: {OneLine.Of(warning)}");
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsEnabled(logLevel))
            {
                Add(formatter(state, exception));
            }
        }
    }
}
