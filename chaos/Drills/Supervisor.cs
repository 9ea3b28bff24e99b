using System.Net;

namespace RaftCluster.Chaos.Drills;

/// <summary>Stands in for systemd on all hosts, for the commands that restart a node over <c>ssh</c>.</summary>
internal sealed class Supervisor : IAsyncDisposable
{
    private const string Url = "http://127.0.0.1:2222/";

    private readonly HttpListener _listener = new() { Prefixes = { Url } };
    private readonly Task _serving;

    public Supervisor(Drill drill)
    {
        _listener.Start();
        _serving = ServeAsync(drill);
    }

    /// <summary>The host that can't be reached; null for none.</summary>
    public Host? Unreachable { get; set; }

    /// <summary>Installs <c>ssh</c> and <c>scp</c>. The first runs any other command where it is called.</summary>
    public static void InstallStandIns()
    {
        Sandbox.WriteFile(
            $"{Sandbox.Bin}/ssh",
            $$"""
            #!/bin/sh
            host=$1; shift
            [ "$*" != 'systemctl restart raftcluster-node' ] || exec curl -fsS --noproxy '*' "{{Url}}$host"
            exec sh -c "$*"
            """,
            "755"
        );
        Sandbox.WriteFile(
            $"{Sandbox.Bin}/scp",
            $$"""
            #!/bin/sh
            for word; do
              shift
              case $word in root@*:*) word=${word#root@}; word={{Sandbox.Hosts}}/${word%%:*}${word#*:} ;; esac
              set -- "$@" "$word"
            done
            exec cp "$@"
            """,
            "755"
        );
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Close();
        await _serving;
    }

    private async Task ServeAsync(Drill drill)
    {
        while (await NextAsync() is { } call)
        {
            using var response = call.Response;
            response.StatusCode = (int)HttpStatusCode.BadGateway;
            var host = drill.Hosts.First(each => $"/{each.Address}" == call.Request.RawUrl);
            if (host != Unreachable)
            {
                await host.StopAsync();
                host.Start();
                response.StatusCode = (int)HttpStatusCode.OK;
            }
        }
    }

    private async Task<HttpListenerContext?> NextAsync()
    {
        try
        {
            return await _listener.GetContextAsync();
        }
        catch (Exception closed) when (closed is ObjectDisposedException or HttpListenerException)
        {
            return null;
        }
    }
}
