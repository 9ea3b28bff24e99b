using System.CommandLine;
using System.CommandLine.Parsing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using RaftCluster.Chaos;
using RaftCluster.Chaos.Ageing;
using RaftCluster.Chaos.Applications;
using RaftCluster.Chaos.Archive;
using RaftCluster.Chaos.Autopilot;
using RaftCluster.Chaos.Devices;
using RaftCluster.Chaos.Documents;
using RaftCluster.Chaos.Drills;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Flood;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Scenarios;
using RaftCluster.Chaos.Sites;
using RaftCluster.Chaos.Soak;

// Time enough to end the nodes and to unmount their disks when this process is asked to stop.
var configuration = new InvocationConfiguration
{
    ProcessTerminationTimeout = TimeSpan.FromSeconds(60),
    EnableDefaultExceptionHandler = false,
};

// A closed terminal must not leave the command, paused nodes or mounted disks behind.
using var hangUp = PosixSignalRegistration.Create(
    PosixSignal.SIGHUP,
    static signal => signal.Cancel = LinuxCalls.Kill(Environment.ProcessId, LinuxCalls.Terminate) == 0
);

// A word such as @body.json belongs to the user's command, and names no file of arguments.
var parsed = CreateRoot().Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });

// The parser would give an option with an empty value the next word.
var typed = args.TakeWhile(static word => word != "--").ToHashSet();
if (
    parsed.Tokens.FirstOrDefault(word => word.Type is TokenType.Option && typed.Contains($"{word.Value}=")) is { } empty
)
{
    await Console.Error.WriteLineAsync($"{empty.Value}= has no value.");
    return Verdicts.Usage;
}

var code = await parsed.InvokeAsync(configuration);
return parsed.Errors.Count > 0 ? Verdicts.Usage : code;

static RootCommand CreateRoot()
{
    var root = new RootCommand("Starts a cluster, injects faults, and checks your application or the cluster itself.")
    {
        TestCommand.Create(),
        RunCommand.Create(),
        SoakCommand.Create(),
        RunCommand.CreateCheck(),
        RunCommand.CreateList(),
    };

    // These serve the product's developers, and most need its mutants or other programs. The compiler of machine
    // code leaves them out of the packages only if the condition names this switch directly.
    if (RuntimeFeature.IsDynamicCodeSupported)
    {
        root.Add(MutantSuite.Create());
        root.Add(SitesCommand.Create());
        root.Add(DocumentsCommand.Create());
        root.Add(DevicesCommand.Create());
        root.Add(ArchiveCommand.Create());
        root.Add(AutopilotRun.CreateCommand());
        root.Add(DrillCommand.Create());
        root.Add(AgeingCommand.Create());
        root.Add(FloodCommand.Create());
        root.Add(PowerCommand.Create());
    }

    return root;
}
