# frozen_string_literal: true

# Prints the members of a cluster when they change, and waits at a barrier for other workers. It uses only generated stubs.
#
#   ruby -I target/ruby worker.rb WORKERS ENDPOINT...

require 'securerandom'
require 'quorate/v1/barrier_services_pb'
require 'quorate/v1/membership_services_pb'
require 'quorate/v1/session_services_pb'

V1 = Quorate::V1
# Seconds for which the session survives without a keepalive.
TTL = 30
# Seconds for which an agent may take to answer a call that does not wait for others.
TIMEOUT = 5
# Pings end the calls to a machine that has fallen silent.
CHANNEL = { 'grpc.keepalive_time_ms' => 2000, 'grpc.keepalive_timeout_ms' => 3000,
            'grpc.http2.max_pings_without_data' => 0 }.freeze
# An agent that is cut off ends such a call with UNAVAILABLE.
REQUIRE_QUORUM = { 'quorate-require-quorum' => 'true' }.freeze

# The stubs of one service at all agents.
class Agents
  def initialize(service, endpoints)
    @stubs = endpoints.map { |endpoint| service::Stub.new(endpoint, :this_channel_is_insecure, channel_args: CHANNEL) }
  end

  # Yields the stub of one agent after the other, until the block succeeds. The block must be safe to repeat.
  def call
    yield @stubs.first
  rescue GRPC::Unavailable, GRPC::DeadlineExceeded
    @stubs.rotate!
    sleep 0.2
    retry
  end
end

def show(view)
  puts "view #{view.id.incarnation}: #{view.members.map(&:node_name).sort.join(' ')}"
end

# Prints each view once. The cursor resumes the stream at another agent, without a gap or a duplicate.
def follow_members(agents)
  cursor = ''
  agents.call do |stub|
    stub.watch_membership(V1::WatchMembershipRequest.new(cursor: cursor)).each do |response|
      case response.message
      when :snapshot
        snapshot = response.snapshot
        if snapshot.reason == :SNAPSHOT_REASON_RESUMED
          puts "resumed at #{response.header.node_name}"
        elsif snapshot.view
          show(snapshot.view)
        end
      when :view then show(response.view)
      when :bookmark then raise GRPC::Unavailable, 'the agent is cut off' if response.header.stale
      end
      cursor = response.cursor
    end
    raise GRPC::Unavailable, 'the stream ended'
  end
end

# Returns the secret of a new session. All attempts have one request id, so they open one session.
def open_session(agents)
  request = V1::OpenSessionRequest.new(ttl: { seconds: TTL }, label: 'worker.rb', request_id: SecureRandom.uuid)
  agents.call { |stub| stub.open_session(request, deadline: Time.now + TIMEOUT).session }
end

# Sends a keepalive after each third of the time to live. Raises an error when the session has ended.
def keep_alive(agents, session)
  request = V1::KeepAliveRequest.new(session: session)
  loop do
    sleep TTL / 3
    agents.call { |stub| stub.keep_alive([request], deadline: Time.now + TIMEOUT).to_a }
  end
end

# Returns the generation that all workers passed. The session keeps its place when the call moves to another agent.
def await_barrier(agents, session, workers)
  enter = V1::EnterBarrierRequest.new(session: session, path: 'workers/start', plan: { count: workers },
                                      request_id: SecureRandom.uuid)
  agents.call do |stub|
    responses = stub.await_barrier(V1::AwaitBarrierRequest.new(enter: enter), metadata: REQUIRE_QUORUM)
    last = responses.find(&:passed) or raise GRPC::Unavailable, 'the stream ended'
    last.passed.generation
  end
end

abort 'usage: worker.rb WORKERS ENDPOINT...' if ARGV.size < 2
workers = Integer(ARGV.first)
endpoints = ARGV.drop(1)
$stdout.sync = true
Thread.abort_on_exception = true

Thread.new { follow_members(Agents.new(V1::MembershipService, endpoints)) }
sessions = Agents.new(V1::SessionService, endpoints)
session = open_session(sessions)
keeper = Thread.new { keep_alive(Agents.new(V1::SessionService, endpoints), session) }
generation = await_barrier(Agents.new(V1::BarrierService, endpoints), session, workers)
puts "all #{workers} workers have arrived (generation #{generation})"
keeper.kill
sessions.call { |stub| stub.close_session(V1::CloseSessionRequest.new(session: session), deadline: Time.now + TIMEOUT) }
