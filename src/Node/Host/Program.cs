using RaftCluster.Node;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Tools.LogTool;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine.Storage;

#if CHAOS
// Only in the build for chaos tests: switch on a deliberate bug (a mutant), which the tests must detect.
RaftCluster.StateMachine.Mutant.Begin(
    Environment.GetEnvironmentVariable("RAFTCLUSTER_MUTANT"),
    static () => RaftCluster.Node.Consensus.UnixTime.ToMicroseconds(DateTimeOffset.UtcNow)
);
#endif

// Set the umask before any command creates a file, so that other users can't read the rows.
FileCreation.DenyOthers();
ConsoleEncoding.UseUtf8();
args = Array.ConvertAll(args, PinnedDirectory.WithoutLiteralPrefix);
if (args is ["log", ..])
{
    return LogCommand.Run(args.AsSpan(1), Console.OpenStandardOutput(), Console.Error, StandardOutput.IsClosed);
}

if (args is ["backup", ..])
{
    return await BackupCommand.RunAsync(args[1..], Console.Out, Console.Error);
}

if (args is ["recover", ..])
{
    return await RecoverCommand.RunAsync(args[1..], Console.Out, Console.Error);
}

if (args is ["health", ..])
{
    return await HealthCommand.RunAsync(args[1..], Environment.GetEnvironmentVariables(), Console.Out, Console.Error);
}

if (args is ["openapi", ..])
{
    return OpenApiCommand.Run(args.AsSpan(1), NodeFeatures.AllRoutes, Console.OpenStandardOutput(), Console.Error);
}

// Without one of those commands, run a node. First configure the allocator, the process limits and the thread pool.
ProcessTuning.Apply();
AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
    FailStop.Now(ExitCode.Internal, OneLine.Of(unhandled.ExceptionObject.ToString() ?? "an unexpected exception"));
FailStop.OnBrokenInvariants();

switch (OptionReader.Read(args, Environment.GetEnvironmentVariables()))
{
    // For --help or --version.
    case OptionsResult.Information information:
        Console.Out.WriteLine(Console.IsOutputRedirected ? information.Text : information.Summary ?? information.Text);
        return ExitCode.Ok;
    case OptionsResult.Valid { IsCheck: true } valid:
        return ConfigurationCheck.Run(valid.Options, Console.Out, Console.Error, TimeProvider.System);
    case OptionsResult.Valid valid:
        return await NodeProcess.RunAsync(valid.Options, TimeProvider.System);
    case OptionsResult.Invalid invalid:
        foreach (var fault in invalid.Errors)
        {
            Console.Error.WriteLine($"raftcluster-node: {fault}");
        }

        return ExitCode.Usage;
    default:
        throw new System.Diagnostics.UnreachableException();
}
