using RaftCluster.Cli;

using var signals = new Signals();
var terminal = Terminal.OfProcess(signals);
try
{
    if (args is [Watchdog.Word, .. var held])
    {
        return await Watchdog.StopAsync(held, terminal.Time);
    }

    if (CommandWords.Validate(args, () => File.ReadAllBytes("/proc/self/cmdline")) is { } fault)
    {
        await terminal.Error.WriteLineAsync($"raftctl: {fault}");
        return ExitCodes.Usage;
    }

    return await Raftctl.RunAsync(args, terminal, signals.Stop);
}
catch (Exception fault)
{
    await terminal.Error.WriteLineAsync($"raftctl: a bug in raftctl, please report it: {fault}");
    return ExitCodes.Internal;
}
