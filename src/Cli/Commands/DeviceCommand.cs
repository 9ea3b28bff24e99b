using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl device</c>: lists and forgets the devices whose last upload the cluster has on record.</summary>
internal static class DeviceCommand
{
    private const int ConcurrentRequests = 32;

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("device", "Lists and forgets the devices that have uploaded writes.")
        {
            List(terminal, globals),
            Forget(terminal, globals),
        };

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var token = OfToken("Only the devices whose last upload came with this token.");
        var command = new Command("list", "Lists the devices with their last upload; NDJSON with --json.") { token };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    // What is listed, followed by the headings of the columns.
                    var list = new ListOutput(context, "devices", "device", "token", "upload", "revision", "refused");
                    await foreach (var device in Find(context, client, context.Parsed.GetValue(token)))
                    {
                        if (context.Json)
                        {
                            await terminal.Out.WriteLineAsync(JsonOf(device));
                            continue;
                        }

                        list.Add([
                            device.Key,
                            RowText.Escaped(device.Token ?? "-"),
                            device.Number.ToString(CultureInfo.InvariantCulture),
                            device.Revision.ToString(CultureInfo.InvariantCulture),
                            device.Refused.ToString(CultureInfo.InvariantCulture),
                        ]);
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Forget(Terminal terminal, GlobalOptions globals)
    {
        var keys = new Argument<string[]>("device")
        {
            Description = "The devices, as 'device list' prints them.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var token = OfToken("All devices whose last upload came with this token.");
        var command = new Command(
            "forget",
            "Removes the cluster's record of devices. A device that is still in use gets a new id, and keeps "
                + "its pending writes locally as rejected."
        )
        {
            keys,
            token,
        };
        command.Validators.Add(result =>
        {
            var hasKeys = result.GetResult(keys)?.Tokens.Count > 0;
            var hasToken = result.GetResult(token) is not null;
            if (hasKeys == hasToken)
            {
                result.AddError("Specify either devices or --of-token.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var code = context.Parsed.GetValue(token) is { } name
                        ? await ForgetAllAsync(context, client, name)
                        : await ForgetAsync(context, client, context.Parsed.GetValue(keys) ?? []);
                    if (code == ExitCodes.Ok)
                    {
                        await terminal.Error.WriteLineAsync(
                            "If a forgotten replica never received the response to its only upload, "
                                + "that upload is applied again when it returns."
                        );
                    }

                    return code;
                }
            )
        );
        return command;
    }

    private static async Task<int> ForgetAsync(CommandContext context, RaftClusterClient client, string[] keys)
    {
        var absent = new List<string>();
        foreach (var key in keys)
        {
            if (!await client.Devices.ForgetAsync(key, context.Cancellation))
            {
                absent.Add(key);
            }
        }

        return absent.Count == 0
            ? ExitCodes.Ok
            : context.Fail(ExitCodes.NotFound, "not-found", $"there is no device {string.Join(", ", absent)}");
    }

    private static async Task<int> ForgetAllAsync(CommandContext context, RaftClusterClient client, string token)
    {
        var found = 0;
        await foreach (var some in Find(context, client, token).Chunk(ConcurrentRequests))
        {
            _ = await Task.WhenAll(some.Select(one => client.Devices.ForgetAsync(one.Key, context.Cancellation)));
            found += some.Length;
        }

        return found > 0
            ? ExitCodes.Ok
            : context.Fail(ExitCodes.NotFound, "not-found", $"the token '{token}' has no devices");
    }

    private static IAsyncEnumerable<DeviceInfo> Find(CommandContext context, RaftClusterClient client, string? token) =>
        client.Devices.ListAsync(context.Cancellation).Where(device => token is null || device.Token == token);

    private static string JsonOf(DeviceInfo device) =>
        new JsonObject
        {
            ["key"] = device.Key,
            ["token"] = device.Token,
            ["number"] = device.Number,
            ["revision"] = device.Revision,
            ["refused"] = device.Refused,
        }.ToJsonString();

    private static Option<string?> OfToken(string description) =>
        new("--of-token") { Description = description, HelpName = "name" };
}
