using System.CommandLine;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary><c>raftctl cert</c>: a CA of the cluster's own, and the certificates of its nodes.</summary>
internal static class CertCommand
{
    private const int MaxDays = 3650;
    private const int UsualDays = 365;

    internal static TimeSpan AuthorityValidity => TimeSpan.FromDays(MaxDays);

    internal static TimeSpan NodeValidity => TimeSpan.FromDays(UsualDays);

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "cert",
            "Creates the TLS certificates that identify nodes to each other and to clients.\n\n"
                + "If you already have a CA, use it to issue one certificate for each node, with the node's id in it."
        )
        {
            Authority(terminal, globals),
            Node(terminal, globals),
            Client(terminal, globals),
            AuthorityRotation.Create(terminal, globals, Folder()),
        };

    private static Command Authority(Terminal terminal, GlobalOptions globals)
    {
        var folder = Folder();
        var days = Days(MaxDays);
        var ifMissing = IfMissing();
        var command = new Command("ca", "Creates a CA. Give ca.crt to nodes and clients, and keep ca.key private.")
        {
            folder,
            days,
            ifMissing,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                async context =>
                {
                    var made =
                        Kept(context.Parsed, ifMissing, folder, CertificateFiles.Authority)
                        ?? CertificateFiles.MakeAuthority(
                            context.Parsed.GetRequiredValue(folder),
                            TimeSpan.FromDays(context.Parsed.GetValue(days)),
                            terminal.Time.GetUtcNow()
                        );
                    await terminal.Out.WriteLineAsync(string.Join('\n', made));
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Node(Terminal terminal, GlobalOptions globals)
    {
        var node = new Argument<string>("node") { Description = "The node's id." };
        var addresses = new Argument<string[]>("addresses")
        {
            Description =
                "The names and IP addresses by which clients reach the node. "
                + "127.0.0.1 and localhost are always included.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var folder = Folder();
        var days = Days(UsualDays);
        var ifMissing = IfMissing();
        var command = new Command(
            "node",
            "Creates a node's certificate and its key, signed by the CA in the certificate directory."
        )
        {
            node,
            addresses,
            folder,
            days,
            ifMissing,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                async context =>
                {
                    var made =
                        Kept(context.Parsed, ifMissing, folder, context.Parsed.GetRequiredValue(node))
                        ?? CertificateFiles.MakeNode(
                            context.Parsed.GetRequiredValue(folder),
                            context.Parsed.GetRequiredValue(node),
                            context.Parsed.GetValue(addresses) ?? [],
                            TimeSpan.FromDays(context.Parsed.GetValue(days)),
                            terminal.Time.GetUtcNow()
                        );
                    await terminal.Out.WriteLineAsync(string.Join('\n', made));
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Client(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string>("name") { Description = "The name of the client's token." };
        var folder = Folder();
        var days = Days(UsualDays);
        var ifMissing = IfMissing();
        var command = new Command(
            "client",
            "Creates a client's certificate and its key, signed by the CA in the certificate directory. Nodes "
                + "with --tls-client-ca accept it as the token of that name."
        )
        {
            name,
            folder,
            days,
            ifMissing,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                async context =>
                {
                    var made =
                        Kept(context.Parsed, ifMissing, folder, context.Parsed.GetRequiredValue(name))
                        ?? CertificateFiles.MakeClient(
                            context.Parsed.GetRequiredValue(folder),
                            context.Parsed.GetRequiredValue(name),
                            TimeSpan.FromDays(context.Parsed.GetValue(days)),
                            terminal.Time.GetUtcNow()
                        );
                    await terminal.Out.WriteLineAsync(string.Join('\n', made));
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Option<bool> IfMissing() =>
        new("--if-missing") { Description = "Keeps the certificate and its key as they are, if both exist." };

    private static string[]? Kept(ParseResult parsed, Option<bool> ifMissing, Option<string> folder, string name)
    {
        var path = Path.Combine(parsed.GetRequiredValue(folder), name);
        string[] files = [$"{path}.crt", $"{path}.key"];
        return parsed.GetValue(ifMissing) && Array.TrueForAll(files, File.Exists) ? files : null;
    }

    private static Option<string> Folder() =>
        new("--folder")
        {
            Description = "The directory for the certificate and key files.",
            HelpName = "folder",
            DefaultValueFactory = _ => "./certs",
            Validators = { OutputPath.Check },
        };

    private static Option<int> Days(int defaultDays)
    {
        var days = new Option<int>("--days")
        {
            Description = string.Create(
                CultureInfo.InvariantCulture,
                $"How long the certificate is valid: 1 to {MaxDays} days."
            ),
            HelpName = "count",
            DefaultValueFactory = _ => defaultDays,
        };
        days.Validators.Add(result =>
        {
            if (
                result.Tokens is [{ Value: var text }]
                && (
                    !int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
                    || count is 0 or > MaxDays
                )
            )
            {
                result.AddError($"--days must be 1 to {MaxDays}.");
            }
        });
        return days;
    }
}
