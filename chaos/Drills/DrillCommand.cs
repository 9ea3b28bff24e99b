using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Drills;

/// <summary>The command <c>chaos drill</c>, which follows the manual's procedures on production clusters.</summary>
internal sealed class DrillCommand
{
    private readonly Argument<string[]> _names = new("procedures")
    {
        Description = "The procedures to run, each on a new cluster, or all. A+B+C runs a chain on one cluster.",
    };

    private readonly Option<int> _chains = new("--chains")
    {
        Description = "Also runs this many chains of three procedures, each drawn by a seed from --seed upwards.",
    };

    private readonly Option<int> _seed = new("--seed")
    {
        Description = "Decides the chains, and which nodes fail.",
        DefaultValueFactory = _ => 1,
    };

    private readonly Option<int> _runs = new("--runs")
    {
        Description = "Runs each procedure this many times, with seeds from --seed upwards.",
        DefaultValueFactory = _ => 1,
    };

    private readonly Option<int> _siteNodes = new Option<int>("--site-nodes")
    {
        Description = "How many nodes each site has, in the drills of three regions.",
        DefaultValueFactory = _ => 1,
    }.AcceptOnlyFromAmong("1", "3", "5");

    private readonly Option<int> _jobs = new("--jobs")
    {
        Description = "How many drills run at a time.",
        DefaultValueFactory = _ => 1,
    };

    private readonly Option<string?> _programs = new("--programs")
    {
        Description = "An unpacked package, or a built source tree. Default: this working copy.",
    };

    private readonly Option<string?> _previous = new("--previous")
    {
        Description = "The same for the previous release. Without it, the drills of upgrades are skipped.",
    };

    private readonly Option<string?> _manual = new("--manual")
    {
        Description = "The source tree whose pages are followed. Default: this working copy.",
    };

    private readonly Option<string?> _folder = new("--folder")
    {
        Description = "Where to create each drill's directory, which is deleted if the drill passes.",
    };

    private readonly Option<bool> _keep = new("--keep") { Description = "Keeps those directories." };

    private readonly Option<bool> _list = new("--list") { Description = "Prints the drills instead of running them." };

    private readonly Option<bool> _inside = new("--inside") { Hidden = true };

    public static Command Create() =>
        Create("drill", "Follows the procedures of the manual on production clusters, and checks the result.");

    /// <summary>Creates the command under any name, with the procedures that it runs unless others are named.</summary>
    public static Command Create(string name, string description, params string[] defaults)
    {
        var own = new DrillCommand();
        own._names.DefaultValueFactory = defaults is [] ? null : _ => defaults;
        var command = new Command(name, description)
        {
            own._names,
            own._chains,
            own._seed,
            own._runs,
            own._siteNodes,
            own._jobs,
            own._programs,
            own._previous,
            own._manual,
            own._folder,
            own._keep,
            own._list,
            own._inside,
        };
        command.SetAction(own.RunAsync);
        return command;
    }

    private static List<Procedure> Parse(string chain)
    {
        var links = chain
            .Split('+')
            .Select(name =>
                Procedure.All.FirstOrDefault(procedure => procedure.Name == name)
                ?? throw Usage($"there is no procedure '{name}'; 'drill all --list' shows them")
            )
            .ToList();
        if (links.Count > 1 && links.Find(link => link.HasOwnSites) is { } apart)
        {
            throw Usage($"'{apart.Name}' can't be part of a chain");
        }

        return links.Skip(1).FirstOrDefault(link => link.StartsOnPreviousRelease) is { } late
            ? throw Usage($"'{late.Name}' can only be the first procedure of a chain")
            : links;
    }

    private static HarnessException Usage(string message) => new(message) { IsUsage = true };

    private static string NameOf(List<Procedure> chain) => string.Join('+', chain.Select(link => link.Name));

    private static string TreeOf(string? folder)
    {
        var tree = new DirectoryInfo(folder ?? AppContext.BaseDirectory);
        while (folder is null && tree is not null && !Directory.Exists(Path.Combine(tree.FullName, "docs/operate")))
        {
            tree = tree.Parent;
        }

        return tree?.FullName ?? throw Usage("this is not a working copy: specify --programs and --manual");
    }

    private async Task<int> RunAsync(ParseResult parsed, CancellationToken stop)
    {
        try
        {
            return await (parsed.GetValue(_inside) ? RunInsideAsync(parsed) : RunAllAsync(parsed, stop));
        }
        catch (Exception unable) when (unable is HarnessException or IOException or UnauthorizedAccessException)
        {
            Console.WriteLine($"  {unable.Message}");
            return unable is HarnessException { IsUsage: true } ? Verdicts.Usage : Verdicts.Unknown;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return Verdicts.Interrupted;
        }
    }

    private async Task<int> RunAllAsync(ParseResult parsed, CancellationToken stop)
    {
        var seed = parsed.GetValue(_seed);
        List<(List<Procedure> Chain, int Seed)> drills =
        [
            .. (parsed.GetValue(_names) ?? [])
                .SelectMany(name => name == "all" ? Procedure.All.Select(procedure => procedure.Name) : [name])
                .SelectMany(
                    _ => Enumerable.Range(seed, Math.Max(1, parsed.GetValue(_runs))),
                    (name, own) => (Parse(name), own)
                ),
            .. Enumerable.Range(seed, Math.Max(0, parsed.GetValue(_chains))).Select(own => (Procedure.Chain(own), own)),
        ];
        if (drills.Count == 0 || parsed.GetValue(_jobs) < 1)
        {
            throw Usage(drills.Count == 0 ? "name procedures, all, or --chains" : "--jobs must be at least 1");
        }

        if (parsed.GetValue(_list))
        {
            drills.ForEach(drill => Console.WriteLine($"{NameOf(drill.Chain)} --seed {drill.Seed}"));
            return Verdicts.Ok;
        }

        _ = Release.In(TreeOf(parsed.GetValue(_programs)));
        _ = parsed.GetValue(_previous) is { } previous ? Release.In(previous) : null;
        if (await Sandbox.WhyNotAsync() is { } reason)
        {
            Console.WriteLine($"skipped: {reason}");
            return Verdicts.Skipped;
        }

        var codes = new int[drills.Count];
        await Parallel.ForAsync(
            0,
            drills.Count,
            new ParallelOptions { MaxDegreeOfParallelism = parsed.GetValue(_jobs), CancellationToken = stop },
            async (at, _) => codes[at] = await RunOneAsync(parsed, drills[at].Chain, drills[at].Seed, stop)
        );
        var (passed, skipped) = (
            codes.Count(code => code == Verdicts.Ok),
            codes.Count(code => code == Verdicts.Skipped)
        );
        Console.WriteLine($"drills: {passed} passed, {codes.Length - passed - skipped} failed, {skipped} skipped");
        return codes.Contains(Verdicts.Violated) ? Verdicts.Violated
            : passed + skipped < codes.Length ? Verdicts.Unknown
            : skipped > 0 ? Verdicts.Skipped
            : Verdicts.Ok;
    }

    private async Task<int> RunOneAsync(ParseResult parsed, List<Procedure> chain, int seed, CancellationToken stop)
    {
        var (name, number) = (NameOf(chain), seed.ToString(CultureInfo.InvariantCulture));
        if (chain[0].StartsOnPreviousRelease && parsed.GetValue(_previous) is null)
        {
            Console.WriteLine($"{name} --seed {seed}: skipped, because it needs --previous");
            return Verdicts.Skipped;
        }

        var folder = Directory.CreateDirectory(
            Path.Combine(
                parsed.GetValue(_folder) ?? Path.GetTempPath(),
                $"drill-{name}-{seed}-{Path.GetRandomFileName()[..4]}"
            )
        );
        var began = Stopwatch.GetTimestamp();
        using var inner = Sandbox.Start([
            .. (string[])["drill", name, _inside.Name, _seed.Name, number, _folder.Name, folder.FullName],
            .. (string[])[_siteNodes.Name, $"{parsed.GetValue(_siteNodes)}"],
            .. new[] { _programs, _previous, _manual }.SelectMany(option =>
                parsed.GetValue(option) is { } value ? (string[])[option.Name, value] : []
            ),
        ]);
        using var killing = stop.Register(inner.Kill);
        var said = await Task.WhenAll(
            inner.StandardOutput.ReadToEndAsync(stop),
            inner.StandardError.ReadToEndAsync(stop)
        );
        await inner.WaitForExitAsync(stop);
        var (isWell, seconds) = (inner.ExitCode == Verdicts.Ok, (int)Stopwatch.GetElapsedTime(began).TotalSeconds);
        Console.Write(
            $"{name} --seed {seed}: {(isWell ? "ok" : $"FAILED, see {folder}")} ({seconds} s)\n{string.Concat(said)}"
        );
        if (isWell && !parsed.GetValue(_keep))
        {
            folder.Delete(recursive: true);
        }

        return inner.ExitCode;
    }

    private async Task<int> RunInsideAsync(ParseResult parsed)
    {
        var chain = Parse(parsed.GetRequiredValue(_names)[0]);
        await Sandbox.EnterAsync();
        var current = await Sandbox.InstallAsync(Release.In(TreeOf(parsed.GetValue(_programs))), "current");
        var first = chain[0].StartsOnPreviousRelease
            ? await Sandbox.InstallAsync(Release.In(TreeOf(parsed.GetValue(_previous))), "previous")
            : current;
        var folder = parsed.GetRequiredValue(_folder)!;
        using var drill = new Drill(folder, TreeOf(parsed.GetValue(_manual)), parsed.GetValue(_seed), current, first)
        {
            SiteNodes = parsed.GetValue(_siteNodes),
        };
        var stage = "creating the cluster";
        try
        {
            await (chain[0].HasOwnSites ? Task.CompletedTask : Founding.RunAsync(drill));
            foreach (var procedure in chain)
            {
                stage = procedure.Name;
                await drill.FollowAsync(procedure);
                stage = $"the checks after {procedure.Name}";
                await (procedure.HasOwnSites ? Task.CompletedTask : CommonChecks.RunAsync(drill));
            }

            drill.Note("==== passed");
            return Verdicts.Ok;
        }
        catch (DrillException failure)
        {
            drill.Note($"==== failed: {failure.Message}");
            Console.WriteLine(
                $"  in {stage}: {failure.Message.TrimEnd().Replace("\n", "\n    ", StringComparison.Ordinal)}"
            );
            await drill.RetireAsync(drill.Hosts);
            _ = await Tool.TryAsync("cp", "-a", Sandbox.Hosts, Sandbox.Backups, folder);
            return Verdicts.Violated;
        }
    }
}
